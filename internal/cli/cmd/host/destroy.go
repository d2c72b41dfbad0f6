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

	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// destroyAll deletes the instances and then the data of dir, to which the installation of f is pinned.
func destroyAll(ctx context.Context, f *factory.Factory, dir standalone.Dir, timeout time.Duration) error {
	w := f.Out
	if dir.Command() == standalone.ServeCommand {
		return destroyServed(ctx, w, dir)
	}

	_, err := dir.Running()
	switch {
	case errors.Is(err, standalone.ErrNotRunning) && !dir.Used():
		fmt.Fprintf(w, "There is nothing to destroy in %s.\n", dir)
		return nil
	case errors.Is(err, standalone.ErrNotRunning):
		fmt.Fprintln(f.Notes, "Starting epx up to delete its instances.")
		_, err = startDetached(ctx, f.Notes, dir, []string{
			"up", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0", "--" + unsavedFlag,
		})
	}

	if err != nil {
		return err
	}
	if err := deleteInstances(ctx, f, dir, timeout); err != nil {
		// The explanation of an interrupt would replace a message that only wraps it.
		code, message := exit.Explain(ctx, report.WithDiskProblem(f.Installation, err))
		return exit.WithCode(code,
			fmt.Errorf("%s\nInstances may be left, so the data directory was kept. Repeat this command to finish.",
				message))
	}
	if err := dir.Stop(ctx); err != nil {
		return err
	}

	types := objects.ConfiguredProviderTypes(ctx, dir)
	kept, err := dir.Destroy(ctx, timeout)
	if err != nil {
		return err
	}

	fmt.Fprintln(w, "Deleted all instances and data.")
	for _, name := range slices.Sorted(maps.Keys(types)) {
		if objects.IsCloud(types[name]) {
			fmt.Fprintf(w,
				"Kept at the cloud of the provider %s: any firewall and SSH key that were created for it. They cost nothing.\n",
				output.Printable(name, ""))
		}
	}

	if len(kept) > 0 {
		fmt.Fprintf(w, "Kept in %s: %s.\n", dir, output.Printable(strings.Join(kept, ", "), ""))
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
		fmt.Fprintf(w, "Kept in %s: %s.\n", dir, output.Printable(strings.Join(kept, ", "), ""))
	}
	return nil
}

// deleteInstances deletes every pool and Managed Proxy, and blocks until the operator has confirmed
// that their instances are gone.
func deleteInstances(ctx context.Context, f *factory.Factory, dir standalone.Dir, timeout time.Duration) error {
	c, _, err := f.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	skipped := false
	return await.Until(ctx, f, timeout, func(ctx context.Context) (await.Progress, error) {
		if _, err := dir.Running(); err != nil {
			return await.Progress{}, exit.Unreachablef("%w", err)
		}

		// Pools are read first: one that has lost its finalizer creates no member that the list of
		// Proxies could miss.
		var pools v1alpha1.ProxyPoolList
		if err := c.List(ctx, &pools); err != nil {
			return await.Progress{}, err
		}

		proxies, err := managedProxies(ctx, c)
		if err != nil {
			return await.Progress{}, err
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
					return await.Progress{}, err
				}
			}
		}

		if !skipped && slices.ContainsFunc(proxies, isDraining) {
			skipped, err = true, dir.SkipDrains()
		}
		return await.DeletionProgress(len(left) == 0, proxies), err
	})
}

// isDraining also reads the condition, because only a replacement sets status.drainingSince, and a
// deletion does not.
func isDraining(p v1alpha1.Proxy) bool {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	return p.Status.DrainingSince != nil || c != nil && c.Reason == v1alpha1.ReasonDraining
}
