package proxy_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

const budgetMessage = "waiting for the request budget"

// postponingProvider simulates an API rate limit: while wait is not zero, Get reports a busy
// backend and asks for that delay.
type postponingProvider struct {
	provider.Provider
	wait time.Duration
}

func (r *postponingProvider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	if r.wait > 0 {
		return nil, provider.Wrap(provider.ErrTransient, "get", "cloud", ref.ID,
			errors.New(budgetMessage)).WithReason(provider.ReasonBusy).WithRetryAfter(r.wait)
	}
	return r.Provider.Get(ctx, ref)
}

func TestALongWaitForTheRequestBudgetIsWrittenOnce(t *testing.T) {
	t.Parallel()
	for _, wait := range []time.Duration{10 * time.Second, 5 * time.Minute} {
		x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
		h := x.providers[x.providerName]
		r := &postponingProvider{Provider: h.Provider}
		h.Provider = r
		x.providers[x.providerName] = h
		key := x.managed("a")
		expectOneWrite := func(what string) {
			r.wait = wait
			x.pass(key)
			versions := map[string]bool{x.get(key).ResourceVersion: true}
			x.watch(key, 3*time.Minute, func(p *v1alpha1.Proxy) { versions[p.ResourceVersion] = true })
			if got := readyMessage(x.get(key)); got != budgetMessage || len(versions) > 2 {
				t.Errorf("%s, with polls postponed by %s: the message is %q after %d writes",
					what, wait, got, len(versions)-1)
			}
			r.wait = 0
		}

		x.until(key, "requested", func(p *v1alpha1.Proxy) bool { return p.Status.Instance != nil })
		expectOneWrite("starting")
		x.untilRunning(key)
		x.delete(key)
		expectOneWrite("deleting")
		x.until(key, "gone", gone)
	}
}
