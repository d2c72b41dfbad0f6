package main

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// readyLimit is when a fleet that does not come up is given up.
const readyLimit = 20 * time.Minute

// untilReady waits until all Proxies are Ready that can be, and returns how long that took since the operator's start, rounded up to
// the second in which the API keeps times. It goes by the scrapes that are made anyway and reads the time off the objects afterwards:
// a watch or more scrapes would take from the cores that are being measured.
func (w *world) untilReady(ctx context.Context, o *operator, l *load) (time.Duration, error) {
	for told := int64(0); int(l.ready.Load()) < w.reachable(); {
		if time.Since(o.began) > readyLimit {
			return 0, fmt.Errorf("%d of %d Proxies are Ready after %s", l.ready.Load(), w.reachable(), readyLimit)
		}
		if now := l.ready.Load(); now != told {
			told = now
			note("%d Ready", now)
		}
		if err := o.lives(ctx, time.Second); err != nil {
			return 0, err
		}
	}
	last, err := w.lastReady(ctx)
	return last.Add(time.Second).Sub(o.began), err
}

// lastReady returns when the last Proxy became Ready, and an error unless all are that can be.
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
