package pool

import (
	"context"
	"fmt"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/billing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// awaitPool waits until a pool has its desired members, all Ready and up to date, and prints the result.
func awaitPool(
	ctx context.Context, f *factory.Factory, c kube.Client, pool *v1alpha1.ProxyPool, w await.Flags, did string,
) error {
	if !w.NoWait {
		fmt.Fprintf(f.Notes, "%s the pool %s. Waiting for its members.\n", did, pool.Name)
		err := await.Until(ctx, f, w.Timeout, func(ctx context.Context) (await.Progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(pool), pool)
			if err == nil && pool.DeletionTimestamp != nil {
				err = exit.NotFoundf("the pool %s is being deleted", pool.Name)
			}
			return await.ExplainProxies(ctx, c, await.PoolProgress(pool),
				pool.Namespace, kube.MatchingLabels{v1alpha1.LabelPool: pool.Name}), err
		})
		if err != nil {
			return billing.WithNotice(ctx, f.Installation, c, pool, err)
		}
	}

	pool.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
	pool.ManagedFields = nil
	return f.Print(pool, func() {
		if w.NoWait {
			fmt.Fprintf(f.Out, "%s the pool %s.\n", did, pool.Name)
		} else {
			fmt.Fprintf(f.Out, "The pool %s has %s.\n",
				pool.Name, output.Counted(int(pool.Status.ReadyReplicas), "ready proxy", "ready proxies"))
		}
	})
}
