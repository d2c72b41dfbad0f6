package exits

import (
	"context"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// This file lets requests wait for a vendor's own limit. vendor_pauses.go says for how long.

// heedsVendorLimits reports whether a vendor's own limits apply to t: the try can then cause a
// pause of its vendor, and must wait for such pauses.
func heedsVendorLimits(t *Try) bool {
	return t.spec.Rotating.HasErrorRules() && t.client.Pin == "" && t.search != nil && !t.request().isControl()
}

// EarlierLimit is the last rate limit of a proxy vendor that an earlier try of the request has met.
type EarlierLimit struct {
	// Try is the try that has met the vendor's rate limit, or nil if the request has met none.
	Try *Try
	// Until is when the request may again be sent through the proxy whose vendor has limited it.
	Until time.Time
}

// vendorPauseEnd returns until when the request must keep away from a proxy, which can be in the past.
func vendorPauseEnd(c *candidates, proxyID string) time.Time {
	end := c.m.vendorPauses.end(proxyID, c.request.Host)
	if own := c.need.Limit; own.Try != nil && own.Try.spec.ID == proxyID {
		return policy.Later(end, own.Until)
	}
	return end
}

// isPausedByVendor reports whether the request would have to wait for the vendor of p.
func isPausedByVendor(c *candidates, p *inventory.Proxy) bool {
	return c.m.vendorPauses.any() && vendorPauseEnd(c, p.Spec.ID).After(c.now)
}

// recordVendorsLimit records the outcome of a failed try if the vendor has reported a limit of its
// own. It can be called for any failed try.
func recordVendorsLimit(t *Try, o *Outcome, now time.Time) {
	if o.Vendor == nil || !o.Vendor.Meaning.IsLimit() || !heedsVendorLimits(t) {
		return
	}

	t.m.vendorPauses.limited(vendorLimit{
		response: o.Vendor, principal: t.client.Principal, proxyID: t.spec.ID,
		host: strings.Clone(t.subject.Host), sent: t.sent,
		billed:   FeeOf(t).WasReserved() && !t.spec.Rotating.HasFreeErrors(),
		repeated: o.Earlier.Limit.Try != nil, otherTries: t.exit.Proxy.Load() - 1,
	}, now)
}

// awaitVendor returns t if its vendor is not paused. Otherwise it ends t and waits, and the request
// must choose again.
func (s *Search) awaitVendor(ctx context.Context, t *Try) (*Try, *Refusal) {
	admitted, refusal := s.admitAtVendor(t)
	if admitted != nil || refusal != nil {
		return admitted, refusal
	}
	defer s.stopWaiting()

	for timing.Wait(ctx, s.m.o.Clock, nil, timing.Earliest(s.endOfVendorPause(t), s.vendorDeadline())) &&
		s.keepsWaiting() {
	}
	if ctx.Err() != nil || !s.keepsWaiting() {
		return nil, because(NothingFree)
	}
	return nil, nil
}

// admitAtVendor returns t if its vendor is not paused. Otherwise it ends t, and returns either a
// refusal, or nothing if the request now counts as waiting.
func (s *Search) admitAtVendor(t *Try) (*Try, *Refusal) {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()

	now := m.o.Clock.Now()
	end, deadline := vendorPauseEnd(s.chooser.at(now), t.spec.ID), s.vendorDeadline()
	if !end.After(now) {
		m.vendorPauses.sending(t.spec.ID, t.subject.Host, now)
		return t, nil
	}

	m.unregister(t, now)
	refusal := &Refusal{Reason: VendorLimited, RetryAfter: end.Sub(now)}
	switch c := s.chooser.at(now); {
	case s.request.Page.BestEffort, len(c.beside) > 0:
		return nil, refusal
	case end.Before(deadline):
	case c.hasDearer(t.spec.Tier):
		return nil, &Refusal{Reason: NothingFree, Advice: HigherTier, Tier: t.spec.Tier}
	case !now.Before(deadline), !c.waitsOut(t.Site().Key, end):
		return nil, refusal
	}

	m.waiting.add(s, gatewayapi.ForPause, now)
	return nil, nil
}

// vendorDeadline returns until when the request may wait for a vendor. The deadline is the same for
// all tries of the request, because a vendor's limits do not count against the number of tries.
func (s *Search) vendorDeadline() time.Time {
	if deadline := s.request.Page.Deadline; !deadline.IsZero() {
		return deadline
	}
	return s.request.Received.Add(s.request.Client.Wait)
}

// endOfVendorPause returns when the vendor's rate limit stops keeping the request from the proxy of
// t. If there is no such pause, the result is a time in the past, and never zero.
func (s *Search) endOfVendorPause(t *Try) time.Time {
	m := s.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if end := vendorPauseEnd(s.chooser.at(m.o.Clock.Now()), t.spec.ID); !end.IsZero() {
		return end
	}
	return m.started
}
