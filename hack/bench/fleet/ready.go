package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// readyLimit is how long the benchmark waits for a fleet to become Ready.
const readyLimit = 20 * time.Minute

// untilReady waits until all reachable Proxies are Ready. It returns the time since the operator's
// start, rounded up because the API stores times in whole seconds. It relies on the scrapes that
// are made anyway, and reads the time from the objects afterwards, because a watch or more scrapes
// would use the cores that are being measured.
func (w *world) untilReady(ctx context.Context, o *operator, l *load) (time.Duration, error) {
	for reported := int64(0); int(l.ready.Load()) < w.reachable(); {
		if time.Since(o.Began) > readyLimit {
			return 0, fmt.Errorf("%d of %d Proxies are Ready after %s", l.ready.Load(), w.reachable(), readyLimit)
		}
		if now := l.ready.Load(); now != reported {
			reported = now
			harness.Note("%d Ready", now)
		}
		if err := o.Lives(ctx, time.Second); err != nil {
			return 0, err
		}
	}

	last, err := w.lastReady(ctx)
	return last.Add(time.Second).Sub(o.Began), err
}

// lastReady returns when the last Proxy became Ready. It fails unless all reachable Proxies are Ready.
func (w *world) lastReady(ctx context.Context) (last time.Time, err error) {
	ready := 0
	_, err = w.list(ctx, func(p *v1alpha1.Proxy) {
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); c != nil && c.Status == metav1.ConditionTrue {
			if ready++; c.LastTransitionTime.After(last) {
				last = c.LastTransitionTime.Time
			}
		}
	})
	if err == nil && ready != w.reachable() {
		err = fmt.Errorf("%d Proxies are Ready, want %d", ready, w.reachable())
	}
	return last, err
}

// list reads the fleet with a new client in pages of 500, as informers do, and returns how long
// that took.
func (w *world) list(ctx context.Context, see func(*v1alpha1.Proxy)) (time.Duration, error) {
	began := time.Now()
	c, err := client.New(w.config, client.Options{Scheme: w.client.Scheme()})
	if err != nil {
		return 0, err
	}

	n := 0
	for more := ""; ; {
		var l v1alpha1.ProxyList
		if err := c.List(ctx, &l, client.Limit(500), client.Continue(more)); err != nil {
			return 0, err
		}
		n += len(l.Items)
		for i := range l.Items {
			see(&l.Items[i])
		}
		if more = l.Continue; more == "" {
			break
		}
	}

	// The pool of the project that never responds need not be complete.
	if n < w.reachable() {
		return 0, errors.New("not all are listed")
	}
	return time.Since(began), nil
}
