package get

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// SourcesOptions are the inputs of epx get sources.
type SourcesOptions struct {
	*factory.Factory
	names []string
}

// NewSources returns the command epx get sources.
func NewSources(f *factory.Factory) *cobra.Command {
	o := &SourcesOptions{Factory: f}
	return &cobra.Command{
		Use: "sources [NAME...]", Aliases: []string{"source"}, Short: "List the imported lists with their sizes",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runSources(cmd.Context(), o)
		},
	}
}

// sourceItem is the form of epx get sources -o json.
type sourceItem struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Proxies   int    `json:"proxies"`
	Ready     int    `json:"ready"`
}

func runSources(ctx context.Context, o *SourcesOptions) error {
	var all v1alpha1.ProxyList
	if err := o.Installation.Objects().List(ctx, &all, kube.HasLabels{v1alpha1.LabelSource}); err != nil {
		return err
	}

	byName := map[string]sourceItem{}
	for _, p := range all.Items {
		name := p.Labels[v1alpha1.LabelSource]
		key := p.Namespace + "/" + name
		s := cmp.Or(byName[key], sourceItem{Namespace: p.Namespace, Name: name})
		s.Proxies++
		if p.Status.Phase == v1alpha1.PhaseReady {
			s.Ready++
		}
		byName[key] = s
	}

	var sources []sourceItem
	for _, key := range slices.Sorted(maps.Keys(byName)) {
		sources = append(sources, byName[key])
	}

	sources, err := factory.Named(o.Installation, "source", sources, o.names, func(s sourceItem) (string, string) {
		return s.Namespace, s.Name
	})
	if err != nil {
		return err
	}

	return output.List(o.Streams, sources, "There are no imported lists. Add one with epx import.", "NAME READY", func(s sourceItem) []any {
		return []any{o.Installation.DisplayName(s.Namespace, s.Name), fmt.Sprintf("%d/%d", s.Ready, s.Proxies)}
	})
}
