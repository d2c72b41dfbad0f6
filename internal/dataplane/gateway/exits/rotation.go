package exits

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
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

// predatesRotation reports whether e was chosen before its proxy was found to rotate. What it shows is about one connection only.
func (e exit) predatesRotation() bool { return e.vendor == nil && e.proxy.rotation() == perConnection }

// rotationCheck is the part of a Check that asks whether a rejected entry of a list rotates. The control request goes over the rejected
// connection. If it is rejected too, a quality.RotationTest repeats it before package blocks gets the result, so the entry stays out of use.
// Whatever the result, no client gets a rejected connection again.
type rotationCheck struct {
	budget   *quality.RotationBudget
	listSize int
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
	return &rotationCheck{budget: budget, listSize: listSize, outcome: sign.Outcome, mayTest: budget.HasRoom(now)}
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

// take takes the result of that request. If it returns Fixed, got is what package blocks must be told.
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
	if result == quality.Fixed {
		c.test = nil
		*got = c.first
	}
	return result
}

func (c *rotationCheck) begin(got *ControlResult, reply quality.Reply, now time.Time) quality.RotationResult {
	c.mayTest = c.mayTest && c.budget.HasRoom(now)
	isForbiddenURL := c.outcome == site.Refused && reply != quality.Rejected
	if !c.mayTest || isForbiddenURL {
		return quality.Fixed
	}
	c.budget.Spend(now)
	if reply != quality.Rejected && c.outcome != site.Limited { // only a limit per address can be over so soon
		return quality.Fixed
	}
	c.first = *got
	c.test = &quality.RotationTest{ListSize: c.listSize}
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

// foundRotating treats each connection through the proxy of t as an exit from now on, and forgets what is held against the proxy as a whole.
func (m *Manager) foundRotating(t *Try, result quality.RotationResult, now time.Time) {
	t.proxy.quality.Rotation = quality.NewRotation(result, t.site.Key)
	m.noticed.add(t.proxy)
	for _, known := range m.evidence.known.All() {
		known.Observe(blocks.Disposal{ID: t.spec.ID}, now)
	}
	m.observe(t, blocks.Unban{Exits: map[string]bool{t.spec.ID: true}, Groups: map[string]bool{t.spec.Group: true}}, now)
	m.o.Transport.DropProxies(map[string]bool{t.spec.ID: true})
	m.view.announce()
}
