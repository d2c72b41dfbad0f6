package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// DownOptions are the inputs of epx down.
type DownOptions struct {
	*factory.Factory
	destroy bool
	timeout time.Duration
}

// NewDown returns the command epx down.
func NewDown(f *factory.Factory) *cobra.Command {
	o := &DownOptions{Factory: f}
	cmd := &cobra.Command{
		Use:     "down",
		Aliases: []string{"stop"},
		Short:   "Stop epx serve or epx up",
		Long: `Stop epx serve or epx up. The processes and VMs of pools keep running, and the
next epx up uses them again.

With --destroy, delete every instance first, without waiting for leases, and
then the data directory. Instances without a Proxy, and those of runs with other
flags, are deleted too. An edited providers.yaml and your own files stay. Unless
every provider confirms that no instance is left, the data stays and the command fails.`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return runDown(cmd.Context(), o) },
	}

	cmd.Flags().BoolVar(&o.destroy, "destroy", false, "delete all instances and all data")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 15*time.Minute,
		"how long --destroy waits for the instances to be deleted")
	return cmd
}

func runDown(ctx context.Context, o *DownOptions) error {
	dir, err := o.Installation.Dir()
	if err != nil {
		return err
	}

	in := o.Installation.Pin(dir)
	if o.destroy {
		return destroyAll(ctx, o.With(in), dir, o.timeout)
	}

	var stays strings.Builder
	if up, err := dir.Running(); err == nil && !up.Serves() {
		sayWhatStays(ctx, in, &stays, false)
	}

	if err = dir.Stop(ctx); errors.Is(err, standalone.ErrNotRunning) {
		fmt.Fprintf(o.Out, "%v.\n", err)
		return nil
	} else if err == nil {
		fmt.Fprintf(o.Out, "Stopped.\n%s", &stays)
	}
	return err
}

// managedProxies lists the Proxies that may have an instance.
func managedProxies(ctx context.Context, c kube.Client) ([]v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	err := c.List(ctx, &list)
	return slices.DeleteFunc(list.Items, func(p v1alpha1.Proxy) bool { return !p.Managed() }), err
}

func sayWhatStays(ctx context.Context, in *factory.Installation, w io.Writer, inContainer bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	c, _, err := in.Kube(ctx)
	var proxies []v1alpha1.Proxy
	if err == nil {
		proxies, err = managedProxies(ctx, c)
	}

	instances := map[string]int{}
	for _, p := range proxies {
		if objects.HasInstance(&p) {
			instances[p.Spec.Provider]++
		}
	}

	const billed = " Cloud VMs keep costing money."
	var parts []string
	warning := ""
	for _, provider := range slices.Sorted(maps.Keys(instances)) {
		providerType := catalog.Lookup(objects.ProviderType(ctx, in, provider))
		if providerType.Instance == catalog.Process && inContainer {
			continue // They stop with the container.
		}
		if !providerType.Free {
			warning = billed
		}
		parts = append(parts, fmt.Sprintf("%s of the provider %s",
			output.Counted(instances[provider], "instance", "instances"), provider))
	}

	if err != nil {
		parts = []string{"all instances, which could not be counted"}
		warning = billed
	}

	if len(parts) > 0 {
		fmt.Fprintf(w, "Not deleted: %s.%s\nTo delete them and all data, run %s down --destroy.\n",
			strings.Join(parts, ", "), warning, in.Self())
	}
}
