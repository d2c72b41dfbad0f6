package health

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// exitsPerProbe is how many exits of a rotating proxy must fail before its probe does.
	// Residential exits often fail.
	exitsPerProbe = 3
	// undecidedInterval is the longest time between two probes of a rotating proxy while its
	// results count towards the success or failure threshold.
	undecidedInterval = 5 * time.Second
	// unhealthyInterval replaces a longer probe interval while a rotating proxy is Unhealthy.
	// Backoff applies to it unless the vendor's account is exhausted.
	unhealthyInterval = 30 * time.Second
)

// tryExits probes a rotating proxy through one new exit after another, until an exit works or a
// further one could not help. began is when the last try began.
func (p *TunnelProber) tryExits(
	ctx context.Context, t *Target, via proxyspec.Proxy, deadline time.Time,
) (got answer, began time.Time, failed *failure) {
	for range exitsPerProbe {
		began = p.clock.Now()
		exit := t.Rotating.NewExit(rand.Uint64()) //nolint:gosec // an ID is no secret
		earlier := got
		got, failed = p.try(ctx, t, t.Rotating.Finish(via, exit), deadline)
		got.addTrafficOf(earlier)
		if failed == nil || !failed.dependsOnExit() {
			break
		}
	}

	hasTemplates := t.Rotating.Username != "{username}" || t.Rotating.Password != "{password}"
	if failed != nil && failed.reason == v1alpha1.ReasonProxyAuthFailed && t.Credentials != nil && hasTemplates {
		failed.loginAdvice = joinClauses(failed.loginAdvice, "also check the templates in spec.rotating")
	}
	return got, began, failed
}

// dependsOnExit reports whether another exit may succeed within the same probe. After a timeout
// there is no time left for another exit.
func (f *failure) dependsOnExit() bool {
	return !f.everyExit && !f.inconclusive &&
		f.reason != v1alpha1.ReasonProxyAuthFailed && f.reason != v1alpha1.ReasonTimeout
}

func vendorFailure(e *proxyspec.VendorError) *failure {
	f := &failure{reason: v1alpha1.ReasonProxyRefused, everyExit: e.Meaning != proxyspec.NoExit}
	switch e.Meaning {
	case proxyspec.Exhausted:
		f.reason = v1alpha1.ReasonAccountExhausted
		f.unpaid = true
		f.message = "the vendor's account is exhausted or suspended (" + e.Reason +
			"); add traffic or credit to it, and the proxy returns by itself"
	case proxyspec.LoginRejected:
		f.reason = v1alpha1.ReasonProxyAuthFailed
		f.message = "the vendor rejected the credentials (" + e.Reason + ")"
		f.loginAdvice = adviceCheckLogin
	case proxyspec.NoExit:
		f.message = "the vendor has no exit available (" + e.Reason + ")"
	case proxyspec.AccountLimited, proxyspec.SiteLimited:
		f.message = "the vendor limits the rate of requests (" + e.Reason + ")"
	case proxyspec.SiteProhibited, proxyspec.RequestRefused:
		f.message = "the vendor does not allow the probe URL (" + e.Reason + "); choose another spec.healthCheck.url"
	}
	return f
}

// explainResponse applies the vendor's error rules to a response that may come from the vendor or
// from the site, and returns nil if no rule matches. It may consume the body.
func explainResponse(via *proxyspec.Proxy, resp *http.Response) *failure {
	if len(via.Errors) == 0 || resp.StatusCode < http.StatusBadRequest {
		return nil
	}

	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes)) // the bytes before a read error are still used
	head := headOf(resp, int64(len(body)))
	if explained, ok := errors.AsType[*proxyspec.VendorError](via.Explain(&head, func() []byte { return body })); ok {
		return vendorFailure(explained)
	}
	return nil
}

// exhausted reports whether the verdict is that the vendor's account is exhausted.
func (j *judge) exhausted() bool {
	return j.verdict.Health == fleet.Unhealthy && j.verdict.Reason == v1alpha1.ReasonAccountExhausted
}

// recordExhausted makes st Unhealthy at once because the vendor's account is exhausted, and reports
// whether the reconciler must be notified. The vendor has named the cause, so the result is no
// evidence about the probe URL, and neither traffic nor a shared cause can undo the verdict.
func (e *Engine) recordExhausted(st *state, r Result) (tell bool) {
	e.uncount(st)
	st.traffic.endRun()
	st.fellAt = never
	j := &st.judge
	j.oks, j.fails, j.seeded = 0, 0, false
	if j.exhausted() && j.verdict.Message == r.Message {
		return false
	}

	v := &j.verdict
	v.Health, v.Held = fleet.Unhealthy, false
	v.Reason, v.Message, v.At = r.Reason, r.Message, e.opts.Clock.Now()
	if !e.publish(st) {
		return false
	}
	e.logChange(st)
	return true
}

// rotatingDelay shortens d, the time until the next probe of a rotating proxy. Such a proxy has a
// long interval in order to save paid traffic. That interval must not keep a whole working account
// unavailable, or a dead account available.
func (e *Engine) rotatingDelay(st *state, d time.Duration) time.Duration {
	j, by := &st.judge, e.rulesFor(st.proxy)
	switch {
	case j.exhausted():
		return min(d, unhealthyInterval)
	case j.verdict.Health == fleet.Healthy && j.fails > 0 && st.traffic.inDoubt(by.failureThreshold):
		return min(d, undecidedInterval)
	case j.verdict.Health == fleet.Healthy && (j.fails == 0 || j.fails >= by.failureThreshold):
		return d
	case j.fails < by.failureThreshold:
		return min(d, undecidedInterval)
	}
	return min(d, unhealthyInterval*time.Duration(j.backoff(by)))
}
