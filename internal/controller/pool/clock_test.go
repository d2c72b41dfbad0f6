package pool

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/wrongclock"
)

// uncached is the real cluster without a manager. It reads every member from the API server.
type uncached struct{ *kubernetes }

func newUncached(c client.Client) uncached {
	return uncached{&kubernetes{client: c, live: c, pools: c}}
}

func (u uncached) members(ctx context.Context, key types.NamespacedName, _ bool) ([]*v1alpha1.Proxy, error) {
	empty := fake.NewClientBuilder().WithScheme(u.client.Scheme()).
		WithIndex(&v1alpha1.Proxy{}, indexPool, func(client.Object) []string { return nil }).Build()
	return (&kubernetes{client: empty, live: u.live}).members(ctx, key, true)
}

func (uncached) unowned(context.Context, types.NamespacedName) ([]*v1alpha1.Proxy, error) {
	return nil, nil
}

func TestClock_NewMembersAreKeptIfTheOperatorIsAheadOfTheAPIServer(t *testing.T) {
	t.Parallel()
	ahead := wrongclock.Clock{WithTicker: clock.RealClock{}, Ahead: 20 * time.Minute}
	serverClock, config, scheme := serverclock.New(ahead, ahead), controlplane.Config(t), runtime.NewScheme()
	config.Wrap(serverClock.Transport)
	want(t, "error", v1alpha1.AddToScheme(scheme), nil)
	c, err := client.New(config, client.Options{Scheme: scheme})
	want(t, "error", err, nil)

	w := newWorld(t, `replicas: 2`)
	pool := &v1alpha1.ProxyPool{Namespace: "default", GenerateName: "ahead-", Spec: w.pool.Spec}
	want(t, "error", c.Create(t.Context(), pool), nil)
	w.r.Clock, w.r.ServerClock, w.r.cluster = ahead, serverClock, newUncached(c)

	key := client.ObjectKeyFromObject(pool)
	for range 5 {
		_, err := w.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
		want(t, "error", err, nil)
	}

	members, err := w.r.cluster.members(t.Context(), key, true)
	want(t, "error", err, nil)
	want(t, "members and causes of deletions", []int{len(members), len(w.deleted)}, []int{2, 0})
}

func TestClock_TheHourlyBudgetRefillsAnHourAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1, rotation: {afterBans: 1, maxPerHour: 1}}`)
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "members created", len(w.created), 1)

	w.clock.SetTime(w.clock.Now().Add(-3 * time.Hour))
	w.restart()
	w.run(58 * time.Minute)
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(time.Minute)
	want(t, "members created within the hour", len(w.created), 1)

	w.run(2 * time.Minute)
	want(t, "members created", len(w.created), 2)
}

func TestClock_AFailedPlacementIsSkippedNoLongerAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 1`)
	w.quota[""] = 0
	w.run(time.Minute)

	w.clock.SetTime(w.clock.Now().Add(-3 * time.Hour))
	w.restart()
	delete(w.quota, "")
	w.run(firstSkip - resync)
	want(t, "members while the placement is skipped", w.count(isLive), 0)

	w.run(2 * time.Minute)
	want(t, "Ready members", w.count(isReady), 1)
}
