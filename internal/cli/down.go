package cli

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
	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

func (a *app) downCommand() *cobra.Command {
	var destroy bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop epx serve or epx up",
		Long: `Stop epx serve or epx up. The processes and VMs of pools keep running, and the
next epx up uses them again.

With --destroy, delete every instance first, without waiting for leases, and
then the data directory. Instances without a Proxy, and those of runs with other
flags, are deleted too. An edited providers.yaml and your own files stay. Unless
every provider confirms that no instance is left, the data stays and the command fails.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.dir()
			if err != nil {
				return err
			}
			a.useOnly(dir)
			if destroy {
				return a.destroy(cmd.Context(), cmd.OutOrStdout(), dir, timeout)
			}
			var stays strings.Builder
			if up, err := dir.Running(); err == nil && !up.Serves() {
				a.sayWhatStays(cmd.Context(), &stays)
			}
			if err = dir.Stop(cmd.Context()); errors.Is(err, standalone.ErrNotRunning) {
				fmt.Fprintf(cmd.OutOrStdout(), "%v.\n", err)
				return nil
			} else if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "Stopped.\n%s", &stays)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&destroy, "destroy", false, "delete all instances and all data")
	cmd.Flags().DurationVar(&timeout, "timeout", 15*time.Minute, "how long --destroy waits for the instances to be deleted")
	return cmd
}

// managedProxies lists the Proxies that may have an instance.
func managedProxies(ctx context.Context, c kube.Client) ([]v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	err := c.List(ctx, &list)
	return slices.DeleteFunc(list.Items, func(p v1alpha1.Proxy) bool { return !p.Managed() }), err
}

func (a *app) sayWhatStays(ctx context.Context, w io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	c, _, err := a.kube(ctx)
	var proxies []v1alpha1.Proxy
	if err == nil {
		proxies, err = managedProxies(ctx, c)
	}
	instances := map[string]int{}
	for _, p := range proxies {
		if hasInstance(&p) {
			instances[p.Spec.Provider]++
		}
	}
	const billed = " Cloud VMs keep costing money."
	var parts []string
	warning := ""
	for _, provider := range slices.Sorted(maps.Keys(instances)) {
		providerType := a.providerType(ctx, provider)
		if providerType == "local" && a.contained {
			continue // They stop with the container.
		}
		if mayBill(providerType) {
			warning = billed
		}
		parts = append(parts, fmt.Sprintf("%s of the provider %s", counted(instances[provider], "instance", "instances"), provider))
	}
	if err != nil {
		parts = []string{"all instances, which could not be counted"}
		warning = billed
	}
	if len(parts) > 0 {
		fmt.Fprintf(w, "Not deleted: %s.%s\nTo delete them and all data, run %s down --destroy.\n", strings.Join(parts, ", "), warning, a.self())
	}
}

func (a *app) destroy(ctx context.Context, w io.Writer, dir standalone.Dir, timeout time.Duration) error {
	if dir.Command() == standalone.ServeCommand {
		return destroyServed(ctx, w, dir)
	}
	_, err := dir.Running()
	switch {
	case errors.Is(err, standalone.ErrNotRunning) && !dir.Used():
		fmt.Fprintf(w, "There is nothing to destroy in %s.\n", dir)
		return nil
	case errors.Is(err, standalone.ErrNotRunning):
		fmt.Fprintln(a.notes, "Starting epx up to delete its instances.")
		_, err = a.startDetached(ctx, dir, []string{"up", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0", "--" + unsavedFlag})
	}
	if err != nil {
		return err
	}
	if err := a.deleteInstances(ctx, dir, timeout); err != nil {
		return fmt.Errorf("%w\nInstances may be left, so the data directory was kept. Repeat this command to finish.", a.withSpace(err))
	}
	if err := dir.Stop(ctx); err != nil {
		return err
	}
	types := providerTypes(ctx, dir)
	kept, err := dir.Destroy(ctx, timeout)
	if err != nil {
		return err
	}
	fmt.Fprintln(w, "Deleted all instances and data.")
	for _, name := range slices.Sorted(maps.Keys(types)) {
		if _, cloud := placementDefaults[types[name]]; cloud {
			fmt.Fprintf(w, "Kept at the cloud of the provider %s: any firewall and SSH key that were created for it. They cost nothing.\n", printable(name, ""))
		}
	}
	if len(kept) > 0 {
		fmt.Fprintf(w, "Kept in %s: %s.\n", dir, printable(strings.Join(kept, ", "), ""))
	}
	return nil
}

func destroyServed(ctx context.Context, w io.Writer, dir standalone.Dir) error {
	if err := dir.Stop(ctx); err != nil && !errors.Is(err, standalone.ErrNotRunning) {
		return err
	}
	kept, err := dir.Destroy(ctx, 0)
	if err != nil {
		return err
	}
	fmt.Fprintln(w, "Deleted all data.")
	if len(kept) > 0 {
		fmt.Fprintf(w, "Kept in %s: %s.\n", dir, printable(strings.Join(kept, ", "), ""))
	}
	return nil
}

// deleteInstances deletes every pool and Managed Proxy, and blocks until the operator has confirmed that their instances are gone.
func (a *app) deleteInstances(ctx context.Context, dir standalone.Dir, timeout time.Duration) error {
	c, _, err := a.kube(ctx)
	if err != nil {
		return err
	}
	skipped := false
	return a.await(ctx, timeout, func(ctx context.Context) (progress, error) {
		if _, err := dir.Running(); err != nil {
			return progress{}, unreachablef("%w", err)
		}
		// Pools are read first: one that has lost its finalizer creates no member that the list of Proxies could miss.
		var pools v1alpha1.ProxyPoolList
		if err := c.List(ctx, &pools); err != nil {
			return progress{}, err
		}
		proxies, err := managedProxies(ctx, c)
		if err != nil {
			return progress{}, err
		}
		var left []kube.Object
		for i, p := range pools.Items {
			// Without a garbage collector, the finalizers of other kinds of cascading stay forever.
			if p.DeletionTimestamp == nil || slices.Contains(p.Finalizers, v1alpha1.FinalizerMembers) {
				left = append(left, &pools.Items[i])
			}
		}
		for i, p := range proxies {
			if p.DeletionTimestamp == nil || slices.Contains(p.Finalizers, v1alpha1.FinalizerInstance) {
				left = append(left, &proxies[i])
			}
		}
		for _, o := range left {
			if o.GetDeletionTimestamp() == nil {
				if err := c.Delete(ctx, o); kube.IgnoreNotFound(err) != nil {
					return progress{}, err
				}
			}
		}
		if !skipped && slices.ContainsFunc(proxies, isDraining) {
			skipped, err = true, dir.SkipDrains()
		}
		return deleting(len(left) == 0, proxies), err
	})
}

// isDraining also reads the condition, because only a replacement sets status.drainingSince, and a deletion does not.
func isDraining(p v1alpha1.Proxy) bool {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	return p.Status.DrainingSince != nil || c != nil && c.Reason == v1alpha1.ReasonDraining
}
