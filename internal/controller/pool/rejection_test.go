package pool

import (
	"errors"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// test/operator has the same rejections with a real admission policy.
func TestRejection_APoolReportsItAndRetriesWithoutWritingItsStatus(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change    func(*world)
		condition string
	}{
		"scaling up":   {func(w *world) { w.edit(`replicas: 3`) }, v1alpha1.ConditionReady},
		"scaling down": {func(w *world) { w.edit(`replicas: 1`) }, v1alpha1.ConditionUpToDate},
		"an update":    {func(w *world) { w.edit(`template: {spec: {tier: 2}}`) }, v1alpha1.ConditionUpToDate},
		"a rotation": {
			func(w *world) { w.report(w.names(isReady)[0], lease.ResultBanned) }, v1alpha1.ConditionRotationBlocked,
		},
		"deleting the pool": {func(w *world) { w.deletePool() }, v1alpha1.ConditionReady},
		"a new pool of the same name": {
			func(w *world) {
				w.changePool(func(p *v1alpha1.ProxyPool) { p.UID, p.Status = "new-uid", v1alpha1.ProxyPoolStatus{} })
			},
			v1alpha1.ConditionReady,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := started(t, `{replicas: 2, rotation: {afterBans: 1}}`)
			w.fault = func(verb string, _ func() error) error {
				if verb == "pool" {
					return nil
				}
				return apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("changes are frozen"))
			}
			// After an error, the queue reconciles again at once.
			retry := func() {
				w.step(resync)
				w.step(0)
			}

			c.change(w)
			retry()
			w.wantReason(c.condition, v1alpha1.PoolReasonMemberRejected, "changes are frozen")

			version := w.pool.ResourceVersion
			for range 5 {
				retry()
			}
			want(t, "the pool's version after five retries", w.pool.ResourceVersion, version)

			w.fault = nil
			w.run(time.Minute)
			if w.pool != nil && w.condition(c.condition).Reason == v1alpha1.PoolReasonMemberRejected {
				t.Errorf("the rejection is over, and the condition is %+v", w.condition(c.condition))
			}
		})
	}
}
