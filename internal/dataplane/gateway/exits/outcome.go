package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/evidence"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Outcome is how a try has gone.
type Outcome struct {
	Kind OutcomeKind
	// Earlier is the request's Need, including the tries that have run beside this try. It is nil for Lost and BrokeOff.
	Earlier *Need
	// FromSite says that the response is certainly the site's, so that the earlier failures of the request were not the site's.
	FromSite bool
	// Timing is set for Opened and Inspected.
	Timing quality.Timing
	// Summary is set for Inspected. MayBeErrorPage says that the response may be how the proxy refuses a connection.
	Summary        *site.Summary
	MayBeErrorPage bool

	// MayBeChance says that the request could simply be sent again if such proxies often fail like this. Step is how far the try has got,
	// and Sign is the sign of its failure, if it has one.
	MayBeChance bool
	Step        quality.Step
	Sign        site.Sign
	// NeedsHTTP2 says that the site has refused the request because it was sent with HTTP/1.1.
	NeedsHTTP2 bool
}

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

// The kinds.
const (
	// Relayed is a response from which nothing is learned, Inspected is any other response, and Opened is a tunnel.
	Relayed OutcomeKind = iota
	Inspected
	Opened
	// Failed is a try without a usable response.
	Failed
	// Lost is a try that was overtaken, or has failed while another try goes on.
	Lost
	// BrokeOff follows Inspected if the body breaks off on its way to the client.
	BrokeOff
)

// Findings is what has come of reporting a try.
type Findings struct {
	// Assessment is set if a decision depends on it, which is after a failure or a rejection.
	Assessment
	// Setback has no Try unless the try is one.
	Setback Setback
	// SuspectsSettled says that the suspects and the untrusted tries of Need.Doubts have been counted. SetbacksSettled says so of its setbacks.
	SuspectsSettled, SetbacksSettled bool
	// Pool is where the connection of a rejected try belongs if that try is suspected.
	Pool transport.Pool
	// Checks must be carried out.
	Checks []*Check
}

// Report records how t has gone. End must still follow, except after BrokeOff.
func (t *Try) Report(o *Outcome) (found Findings) {
	if o.FromSite {
		t.activity.reach.Store(reachedSite)
	}
	if o.Kind == Relayed && len(o.Earlier.Doubts.Suspects)+len(o.Earlier.Doubts.Untrusted) == 0 { // most plain requests need no lock here
		return found
	}
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	if o.FromSite {
		t.settleSuspects(&o.Earlier.Doubts, now)
		found.SuspectsSettled = true
	}
	switch o.Kind {
	case Relayed:
	case Opened:
		t.recordTunnel(o, &found, now)
	case Inspected:
		t.recordResponse(o, &found, now)
	case Failed:
		t.recordFailure(o, &found, now)
	case Lost:
		t.recordLoss(o.Step, &found, now)
	case BrokeOff:
		if !t.WasCut() {
			m.evidence.Performance.BrokeOff(&t.subject, now)
		}
	}
	return found
}

// recordTunnel makes t the client's tunnel from now on, unless it is a tunnel test. The session then leaves its ID.
func (t *Try) recordTunnel(o *Outcome, found *Findings, now time.Time) {
	found.SetbacksSettled = t.settleSetbacks(o.Earlier, now)
	t.m.evidence.Performance.Opened(&t.subject, o.Timing, now)
	if o.Earlier.TunnelTest {
		t.m.inventory.Vendor.GiveUp(o.Earlier.Leaving.exit.Vendor)
		return
	}
	t.Moved(0, 0) // the tunnel is not quiet before the client could use it
	t.activity.reach.Store(openTunnel)
}

func (t *Try) recordResponse(o *Outcome, found *Findings, now time.Time) {
	if o.MayBeChance && t.isOrdinary(o, found, now) {
		found.Assessment = t.assess(o.Earlier, now)
		return
	}
	if !o.MayBeErrorPage {
		found.SetbacksSettled = t.settleSetbacks(o.Earlier, now)
		t.recordSpeed(o, now)
	}
	if o.NeedsHTTP2 {
		t.m.record(t, blocks.Unwelcome{Sign: site.OnlyHTTP2}, now)
	}
	switch o.Summary.Outcome {
	case site.Normal:
		found.Checks = t.recordServed(o, now)
	case site.Unwelcome:
		t.m.record(t, blocks.Unwelcome{Sign: o.Summary.Sign}, now)
	default:
		found.Assessment = t.assess(o.Earlier, now)
		if t.newRotationCheck(o.Summary.Sign, now) != nil {
			found.Pool = transport.RejectedPool
		}
	}
}

func (t *Try) recordSpeed(o *Outcome, now time.Time) {
	r := t.request()
	if id := t.exit.Vendor; id != nil && o.Summary.Outcome == site.Normal {
		mayLogIn := r.Page.IsPost && !t.Site().RepeatsPost(r.Page.Path)
		if r.keepsExit() || mayLogIn || o.Summary.Grade == site.Redirected {
			id.KeepForReturn(now)
		}
	}
	response := evidence.Response{Timing: o.Timing, Summary: o.Summary, Verified: r.Page.ServerName != "", Renewal: t.earlier.renewal}
	t.m.carryOut(t, t.m.evidence.Performance.Responded(&t.subject, &response, now), now)
}

// recordServed returns the checks that can now show whether the site refuses other exits.
func (t *Try) recordServed(o *Outcome, now time.Time) []*Check {
	m, r, s := t.m, t.request(), o.Summary
	if s.Grade == site.Erred || t.isOutdated() {
		return nil
	}
	if t.lease != nil {
		t.lease.Served = true
	}
	m.recordClass(t, s, now)
	served := blocks.Served{Request: t.described(), Grade: s.Grade, Static: s.Static, Large: s.Large, Has: s.Has}
	checks := m.carryOut(t, m.evidence.RecordServed(&t.subject, &served, now), now)
	r.crawled.Connected(t.spec.Name)
	if s.Grade == site.Served && !r.isRobots() { // many hosts refuse everything but their robots.txt
		r.crawled.Served(now)
	}
	if !r.Page.staysInTier() {
		m.evidence.Breadth.AddWork(t.client.Principal, t.Site().Key, now)
	}
	for _, earlier := range o.Earlier.Exclusions.Unproven {
		if t.disproves(earlier, s) {
			fetched := blocks.Control{Path: r.Page.Path, Source: blocks.Fetched, Static: s.Static, Large: s.Large, Had: s.Has}
			checks = append(checks, earlier.suspectAgain(fetched, now)...)
		}
	}
	return checks
}

func (t *Try) recordFailure(o *Outcome, found *Findings, now time.Time) {
	found.Assessment = t.assess(o.Earlier, now)
	if o.MayBeChance {
		t.isOrdinary(o, found, now)
	}
	if o.NeedsHTTP2 {
		t.m.record(t, blocks.Unwelcome{Sign: site.OnlyHTTP2}, now)
	}
}

// isOrdinary counts the failure of an inspected try, and sets its setback. It reports whether the failure says nothing about the site.
func (t *Try) isOrdinary(o *Outcome, found *Findings, now time.Time) bool {
	performance := &t.m.evidence.Performance
	switch known := t.known(); {
	case o.Step == quality.Receiving:
	case !known.Overview().Reached && !t.search.candidatesLocked(o.Earlier, now).hasDearer(t.spec.Tier):
		// Most hosts that have never responded are dead. They are worth further tries only if those tries can save money.
		return false
	case t.admission.isTest && !performance.Group(&t.subject, now).IsFlaky(), known.LimitsWith(o.Sign, now):
		// The site is expected to do this.
		return false
	}
	ordinary := performance.Failed(&t.subject, o.Step, now)
	if ordinary || o.Step == quality.Receiving { // package blocks judges the other steps
		found.Setback = Setback{Try: t, Step: o.Step, Ordinary: ordinary}
	}
	return ordinary
}

// recordLoss takes a loss as no evidence about the site. But a firewall that drops the packets of one exit would then never be noticed, so
// an exit that loses unusually often is checked.
func (t *Try) recordLoss(step quality.Step, found *Findings, now time.Time) {
	m, r := t.m, t.request()
	found.Setback = Setback{Try: t, Step: step}
	if t.purpose == forInspection {
		found.Setback.Ordinary = m.evidence.Performance.Failed(&t.subject, step, now)
		if t.WasCut() {
			m.evidence.Performance.Overtaken(&t.subject, now.Sub(t.sent), now)
		}
	}
	switch {
	case t.exit.Vendor != nil && !r.keepsExit():
		m.inventory.Vendor.Renew(t.exit.Vendor, now)
	case t.exit.Vendor != nil, found.Setback.Ordinary, step == quality.Receiving:
	case t.purpose == forRelay: // the proxy may be frozen
		m.evidence.Health.Avoid(&t.subject, now)
	case t.Site().MaxTries() > 1 && !r.Page.BestEffort && t.known().Overview().Reached:
		t.link.silenced.Store(true)
		found.Checks = m.checkSilence(t, now)
	}
}
