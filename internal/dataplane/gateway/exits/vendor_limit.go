package exits

import (
	"context"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// This file lets requests wait for a vendor's own limit. vendor_pauses.go says for how long.

// heedsVendorLimits reports whether a vendor's own limits apply to t: the try can then cause a
// pause of its vendor, and must wait for such pauses.
func heedsVendorLimits(t *Try) bool {
	return t.spec.Rotating.HasErrorRules() && t.client.Pin == "" && t.search != nil && !t.request().isControl()
}

// VendorPause is how long a request keeps away from a vendor that has applied its own limit to it.
const VendorPause = time.Second

// vendorPauseEnd returns until when the request must keep away from a proxy, which can be in the past.
func vendorPauseEnd(c *candidates, proxyID string) time.Time {
	end := c.m.vendorPauses.end(proxyID, c.request.Host)
	if c.request.limitedBy == proxyID {
		return policy.Later(end, c.request.limitedUntil)
	}
	return end
}

// recordVendorsLimit records the outcome of a failed try if the vendor has reported a limit of its
// own. It can be called for any failed try.
func recordVendorsLimit(t *Try, o *Outcome, now time.Time) {
	if o.Vendor == nil || !o.Vendor.Meaning.IsLimit() || !heedsVendorLimits(t) {
		return
	}

	r := t.request()
	t.m.vendorPauses.limited(vendorLimit{
		response: o.Vendor, principal: t.client.Principal, proxyID: t.spec.ID,
		host: strings.Clone(t.subject.Host), sent: t.sent,
		billed:   FeeOf(t).WasReserved() && !t.spec.Rotating.HasFreeErrors(),
		repeated: r.limitedBy != "", otherTries: t.exit.Proxy.Load() - 1,
	}, now)
	r.limitedBy, r.limitedUntil = t.spec.ID, now.Add(VendorPause)
}

// awaitVendor returns t if its vendor is not paused. Otherwise it ends t and waits, and the request
// must choose again.
func (s *Search) awaitVendor(ctx context.Context, t *Try) (*Try, *Refusal) {
	next := s.poll(ctx, func() choice { return s.chooser.atVendor(t, s.vendorDeadline()) })
	if next.action == wait {
		return nil, s.interruption(ctx, &next)
	}
	return next.try, next.refusal
}

// atVendor uses t if its vendor is not paused. Otherwise it ends t, and the request is refused or
// waits. The pause can change during the wait, so atVendor is then called again.
func (c *chooser) atVendor(t *Try, deadline time.Time) choice {
	end := vendorPauseEnd(&c.candidates, t.spec.ID)
	h := hold{Reason: VendorLimited, RetryAfter: end.Sub(c.now), Tier: t.spec.Tier, deadline: deadline}
	switch {
	case !t.isOpen():
	case !end.After(c.now):
		c.m.vendorPauses.sending(t.spec.ID, t.subject.Host, c.now)
		return useTry(t)
	default:
		c.m.unregister(t, c.now)
		h.end = end
		h.neverWaits = c.request.Page.BestEffort || len(c.beside) > 0
		h.waitsOut = c.waitsOut(t.Site().Key, end)
		if end.After(deadline) && c.hasDearer(t.spec.Tier) {
			h.Advice = HigherTier
		}
	}

	next := h.decide(nil, c.now)
	if end.Before(next.until) {
		next.until = end
	}
	return next
}

// vendorDeadline returns until when the request may wait for a vendor. The deadline is the same for
// all tries of the request, because a vendor's limits do not count against the number of tries.
func (s *Search) vendorDeadline() time.Time {
	if deadline := s.request.Page.Deadline; !deadline.IsZero() {
		return deadline
	}
	return s.request.Received.Add(s.request.Client.Wait)
}
