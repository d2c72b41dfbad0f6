package exits

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// perConnection describes a proxy that was found to give each connection a new address.
var perConnection = &rotating.Spec{MaxAgeSeconds: 600}

// rotation returns how p rotates, as declared or as found, or nil.
func (p *proxy) rotation() *rotating.Spec {
	if p.spec.Rotating == nil && p.quality.Rotation.Found() {
		return perConnection
	}
	return p.spec.Rotating
}

// isOutdated reports whether the proxy of t was found to rotate, or to be fixed after all, since t has begun. What t shows is then about
// the wrong kind of exit.
func (t *Try) isOutdated() bool {
	if t.vendor != nil {
		return t.proxy.rotation() == nil
	}
	return t.generation != t.proxy.quality.Rotation.Generation
}

// learnRate has the site of t paced, unless t is on a connection that is only assumed to be an exit. A rate per exit would then be far too
// low, so the assumption is dropped instead, unless new connections get past the limit.
func (m *Manager) learnRate(t *Try, limit blocks.Limit, now time.Time) {
	rotation := &t.proxy.quality.Rotation
	isProven := rotation.Found() && !rotation.Unproven()
	switch {
	case t.vendor == nil, t.spec.Rotating != nil, isProven:
		m.o.Pacing.Learn(t.scope.key, limit)
	case rotation.Unproven() && !t.Performance().site(now).AddressLimit.Holds():
		rotation.Disprove(now)
		m.vendor.dropIfFixed(t.proxy)
	}
}

// rotationCheck is the part of a Check that asks whether a rejected entry of a list rotates. The control request goes over the rejected
// connection. If it is rejected too, a quality.RotationTest repeats it before package blocks gets the result, so the entry stays out of use.
// Whatever the result, no client gets a rejected connection again.
type rotationCheck struct {
	budget      *quality.RotationBudget
	listSize    int
	neverServed bool
	// outcome is that of the rejection. mayTest says that the budget allows a test, and that requests still wait for the verdict.
	outcome site.Outcome
	mayTest bool
	// test is nil unless one is under way, and first is the result that has begun it.
	test  *quality.RotationTest
	first ControlResult
}

// newRotationCheck returns nil unless the rejection of t is an occasion for a test.
func newRotationCheck(t *Try, now time.Time) *rotationCheck {
	sign, listSize := t.rejection.Sign, t.m.evidence.describe(t.exit).GroupSize
	occasion := quality.Occasion{Outcome: sign.Outcome, SiteHasWorked: t.known().Overview().Reached}
	switch {
	case t.proxy.rotation() != nil, !strings.HasPrefix(t.spec.Group, gatewayapi.SourceGroup):
		return nil
	case listSize > occasion.LongestList(), t.site.MaxTries() == 1:
		return nil
	case !mayBeAddress(sign):
		return nil
	}
	budget := t.Performance().group(now).RotationBudget(occasion)
	return &rotationCheck{
		budget: budget, listSize: listSize, outcome: sign.Outcome, mayTest: budget.HasRoom(now),
		neverServed: !occasion.SiteHasWorked && sign.Outcome == site.Refused,
	}
}

// connection returns the connection for the next control request. c can be nil.
func (c *rotationCheck) connection() quality.Connection {
	switch {
	case c == nil:
		return quality.AnyConnection
	case c.test != nil:
		return c.test.Next()
	case c.mayTest:
		return quality.RejectedConnection
	}
	return quality.ServedConnection
}

// take takes the result of that request. Once the test is over, got is the result that has begun it.
func (c *rotationCheck) take(got *ControlResult, now time.Time) quality.RotationResult {
	reply := replyOf(got)
	if c.test == nil {
		return c.begin(got, reply, now)
	}
	if c.test.Next() == quality.RejectedConnection && !got.Reused {
		reply = quality.Lost
	}
	result := c.test.Take(reply)
	if result == quality.Rotates {
		c.budget.Refill()
	}
	if result != quality.Testing {
		c.test = nil
		*got = c.first
	}
	return result
}

func (c *rotationCheck) begin(got *ControlResult, reply quality.Reply, now time.Time) quality.RotationResult {
	c.mayTest = c.mayTest && c.budget.HasRoom(now)
	// A limit per address can be over by the time of the control request, but a ban cannot.
	isForbiddenURL := c.outcome == site.Refused && reply != quality.Rejected
	if !c.mayTest || isForbiddenURL {
		return quality.Fixed
	}
	c.budget.Spend(now)

	c.first = *got
	c.test = &quality.RotationTest{ListSize: c.listSize, NeverServed: c.neverServed}
	return quality.Testing
}

// stopTesting leaves later control requests to package blocks. c can be nil.
func (c *rotationCheck) stopTesting() {
	if c != nil {
		c.mayTest = false
		c.test = nil
	}
}

func replyOf(got *ControlResult) quality.Reply {
	switch {
	case !got.Conclusive:
	case got.Outcome == site.Normal:
		return quality.Served
	case mayBeAddress(got.Sign):
		return quality.Rejected
	}
	return quality.Lost
}

// foundRotating forgets what is held against the proxy of t as a whole, because each of its connections is an exit from now on.
func (m *Manager) foundRotating(t *Try, now time.Time) {
	m.noticed.add(t.proxy)
	for _, known := range m.evidence.known.All() {
		known.Observe(blocks.Rotation{ID: t.spec.ID}, now)
	}
	if t.known().Group(t.spec.Group).Blocked {
		m.observe(t, blocks.Unban{Exits: map[string]bool{t.spec.ID: true}, Groups: map[string]bool{t.spec.Group: true}}, now)
	}
	m.o.Transport.DropProxies(map[string]bool{t.spec.ID: true})
	m.view.announce()
}

// doubtRotation follows a rejection of t, whose connection has had so many earlier responses. While it is only assumed that the proxy
// rotates, the next try takes a new connection, to see whether that helps.
func (r *request) doubtRotation(t *Try, earlier int, now time.Time) {
	rotation := &t.proxy.quality.Rotation
	if earlier > 0 {
		r.escapes = rotation.Unproven()
		if r.escapes { // that costs the site less than control requests on each connection
			rotation.RejectedOld(t.proxy.load)
			r.m.vendor.dropIfFree(t.vendor, now)
		}
		return
	}
	r.rejectedNew = t.proxy
	rotation.RejectedNew(t.site.Key, now)
	r.m.vendor.dropIfFixed(t.proxy)
}

// dropIfFixed gives up the connections of p that were taken for exits, once p counts as fixed again.
func (all *vendorExits) dropIfFixed(p *proxy) {
	if p.rotation() != nil {
		return
	}
	for _, e := range all.byName {
		if e.proxy == p {
			all.giveUp(e)
		}
	}
}
