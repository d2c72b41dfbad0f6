package get

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// ProvidersOptions are the inputs of epx get providers.
type ProvidersOptions struct {
	*factory.Factory
	names []string
}

// NewProviders returns the command epx get providers.
func NewProviders(f *factory.Factory) *cobra.Command {
	o := &ProvidersOptions{Factory: f}
	return &cobra.Command{
		Use: "providers [NAME...]", Aliases: []string{"provider"},
		Short:             "List the operator's providers with their health",
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProviderHealthList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return runProviders(cmd.Context(), o)
		},
	}
}

func runProviders(ctx context.Context, o *ProvidersOptions) error {
	var all v1alpha1.ProviderHealthList
	if err := o.Installation.Objects().List(ctx, &all); err != nil {
		return err
	}

	providers, err := factory.Named(o.Installation, "provider", all.Items, o.names,
		func(p v1alpha1.ProviderHealth) (string, string) { return o.Installation.HomeNamespace(), p.Name })
	if err != nil {
		return err
	}

	for i := range providers {
		providers[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealth"))
		providers[i].ManagedFields = nil
	}

	return output.List(o.Streams, providers, "There are no providers. Add one with epx create provider.", "NAME TYPE STATE", func(p v1alpha1.ProviderHealth) []any {
		return []any{p.Name, p.Status.Type, readyReason(p.Status.Conditions)}
	})
}
