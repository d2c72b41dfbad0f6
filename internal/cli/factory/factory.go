// Package factory gives each command of epx its streams, the global flags, and the installation
// that they select.
package factory

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// A command opts in to these with a key of its Annotations.
const (
	// PrintsCSV allows --output csv.
	PrintsCSV = "prints-csv"
	// CreatesDataDir allows a new --data-dir on a system where epx up does not run.
	CreatesDataDir = "creates-data-dir"
)

const completionTimeout = 10 * time.Second

// Factory is what every command gets. Commands only read it, and use With to work on another
// installation.
type Factory struct {
	output.Streams
	Program Program
	// Installation is set by ReadFlags or --run, before a command runs.
	Installation *Installation
	// FakeKube is nil except in tests, where it takes the place of the kubeconfig's cluster.
	FakeKube kube.Client

	flags globalFlags
}

type globalFlags struct {
	dataDir, apiURL, kubeconfig, context string
	namespace, operatorNamespace         string
}

// namesCluster reports whether the user has chosen a cluster, which then takes precedence over epx up.
func (g globalFlags) namesCluster() bool { return g.kubeconfig != "" || g.context != "" }

// Namespace returns --namespace, which can be empty. For epx serve, it includes a saved flag once
// that has been taken.
func (f *Factory) Namespace() string { return f.flags.namespace }

// With returns a copy of f for another installation.
func (f *Factory) With(in *Installation) *Factory {
	other := *f
	other.Installation = in
	return &other
}

// Close ends the port-forwards that the command has opened.
func (f *Factory) Close() {
	if f.Installation != nil {
		f.Installation.close()
	}
}

// RegisterFlags adds the global flags to the root command.
func (f *Factory) RegisterFlags(root *cobra.Command) {
	flags, g := root.PersistentFlags(), &f.flags
	flags.StringVar(&g.dataDir, "data-dir", "",
		"data `DIRECTORY` of epx serve or epx up (default $EPX_DATA_DIR or ~/.local/share/epx)")
	flags.StringVar(&g.apiURL, "api", "",
		"`URL` of the operator's API, which takes $DISCOVERY_TOKEN; without one, epx uses a running epx serve or epx up, or else the kubeconfig (default $EGRESS_API)")
	flags.StringVar(&g.kubeconfig, "kubeconfig", "",
		"use the cluster of this kubeconfig `FILE`, even if epx up is running")
	flags.StringVar(&g.context, "context", "",
		"use the cluster of this kubeconfig `CONTEXT`, even if epx up is running")
	flags.StringVarP(&g.namespace, "namespace", "n", "",
		"`NAMESPACE` of pools and proxies (default: the context's for changes, and all for lists)")
	flags.StringVar(&g.operatorNamespace, "operator-namespace",
		"egress-proxies-system", "`NAMESPACE` in which a cluster runs the operator")
	flags.StringVarP((*string)(&f.Format), "output", "o", "", "print `FORMAT` json or yaml instead of text")
	_ = root.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.MarkPersistentFlagDirname("data-dir")
}

// ReadFlags checks the global flags for cmd, completes them from the environment, and sets
// f.Installation. It connects to nothing.
func (f *Factory) ReadFlags(cmd *cobra.Command) error {
	formats := []string{string(output.JSON), string(output.YAML)}
	if cmd.Annotations[PrintsCSV] != "" {
		formats = append(formats, string(output.CSV))
	}
	if f.Format != output.Text && !slices.Contains(formats, string(f.Format)) {
		return exit.Usagef("--output must be %s", output.Either(formats))
	}

	g := f.flags
	if g.namespace != "" && len(validation.IsDNS1123Label(g.namespace)) > 0 {
		return exit.Usagef("--namespace must be 1 to 63 lowercase letters, digits and hyphens")
	}

	g.dataDir = cmp.Or(g.dataDir, os.Getenv("EPX_DATA_DIR"))
	g.apiURL = strings.TrimRight(cmp.Or(g.apiURL, os.Getenv("EGRESS_API")), "/")
	f.Installation = &Installation{program: f.Program, flags: g, fakeKube: f.FakeKube}
	if _, err := f.Installation.Dir(); f.Program.ClientOnly && g.dataDir != "" &&
		err != nil && cmd.Annotations[CreatesDataDir] == "" {
		// A command that was meant for epx up must not change a cluster instead.
		return exit.Usagef("--data-dir and EPX_DATA_DIR apply only to epx up and epx serve.\n%w", ErrClientOnly)
	}
	return nil
}

// CompleteNames returns a shell completion with the names of the objects of list's kind.
func (f *Factory) CompleteNames(list kube.ObjectList) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()

		var names []string
		if f.ReadFlags(cmd) == nil {
			if c, namespace, err := f.Installation.Kube(ctx); err == nil {
				names, _ = ListNames(ctx, c, list, namespace)
			}
		}

		return slices.DeleteFunc(names, func(name string) bool {
			return slices.Contains(args, name)
		}), cobra.ShellCompDirectiveNoFileComp
	}
}
