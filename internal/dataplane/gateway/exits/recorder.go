package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// recorder passes the outcome of one try to package judgement, and collects the Findings that
// Try.Report returns.
type recorder struct {
	m       *Manager
	t       *Try
	outcome Outcome
	now     time.Time
	found   Findings
}

func (r *recorder) record() {
	if r.outcome.FromSite {
		r.settleSuspects()
		r.m.vendorPauses.served(r.t.spec.ID, r.t.subject.Host, r.t.sent)
	}

	switch r.outcome.Kind {
	case Relayed:
	case Opened:
		r.recordTunnel()
	case Inspected:
		r.recordResponse()
	case Failed:
		r.recordFailure()
	case Lost:
		r.recordLoss()
	case BrokeOff:
		if !r.t.WasCut() {
			r.m.evidence.Performance.BrokeOff(&r.t.subject, r.now)
		}
	}

	if r.outcome.MayBeDeadLink && !r.found.Ordinary {
		r.recordUnreached()
	}
}

// recordUnreached asks the operator to probe a proxy that could not reach the host, unless a dead
// link is the likely cause. Only inspected requests can show that a host has never worked.
func (r *recorder) recordUnreached() {
	health, t := &r.m.evidence.Health, r.t
	r.found.ServesOthers = health.Unreached(&t.subject, r.now)
	if !r.found.ServesOthers || t.purpose != forInspection || t.known().Overview().Reached {
		health.Doubt(&t.subject)
	}
}

// recordTunnel records that a tunnel has opened, and makes the try the client's tunnel from now on. The
// exception is a tunnel that only tests, after a session's exit has failed, whether another exit reaches
// the site (Need.TunnelTest). Its success makes the session give up the exit ID that has failed.
func (r *recorder) recordTunnel() {
	r.settleSetbacks()
	r.m.evidence.Performance.Opened(&r.t.subject, r.outcome.Timing, r.now)
	if req := r.t.request(); r.t.need().TunnelTest {
		req.successor = r.t
		r.m.inventory.Vendor.GiveUpAsBroken(req.leaving.exit.Vendor)
		return
	}

	// Start the tunnel's idle time now, so that closeQuiet does not count the time spent connecting.
	r.t.Moved(0, 0)
	r.t.activity.reach.Store(openTunnel)
}

func (r *recorder) recordResponse() {
	o := &r.outcome
	if o.MayBeChance && r.recordSetback() {
		r.found.Assessment = assess(r.t, r.now)
		return
	}

	if !o.MayBeErrorPage {
		r.settleSetbacks()
		r.recordSpeed()
		r.recordReached()
	}

	r.recordVersion()
	switch o.Summary.Outcome {
	case site.Normal:
		r.found.Unconfirmed = o.MayBeUnknownName && !r.t.known().Overview().Reached
		if !r.found.Unconfirmed {
			r.recordServed()
		}
	case site.Unwelcome:
		r.m.record(r.t, blocks.Unwelcome{Sign: o.Summary.Sign}, r.now)
	default:
		keepDistantEnd(r.t, o.Summary.RetryAfter, r.now)
		r.t.corroborated = r.m.evidence.PlatformRejected(&r.t.subject, r.platformResponse(), r.now)
		r.found.Assessment = assess(r.t, r.now)
		if newRotationCheck(r.t, o.Summary.Sign, r.now) != nil {
			r.found.Pool = transport.RejectedPool
		}
	}
}

// recordReached records that the request's host and port have responded through the try's proxy.
func (r *recorder) recordReached() {
	t, store, page := r.t, r.m.evidence, &r.t.request().Page
	store.Destinations.Reached(&t.subject, page.Address, r.now)
	store.Refusals.Reached(&t.subject, page.Address)

	// Without TLS, the response may be the proxy's own refusal, or come from a captive portal.
	if page.ServerName != "" && !r.outcome.Timing.Reused {
		store.Refusals.OpenedTunnel(&t.subject, t.sent, r.now)
	}
}

func (r *recorder) platformResponse() judgement.PlatformResponse {
	return judgement.PlatformResponse{
		Fields:  r.outcome.Fields,
		Summary: r.outcome.Summary,
		Sites:   r.m.o.Sites.Index(),
		Sent:    r.t.sent,
	}
}

func (r *recorder) recordVersion() {
	if r.outcome.NeedsHTTP2 {
		r.m.record(r.t, blocks.Unwelcome{Sign: site.OnlyHTTP2}, r.now)
	}
}

func (r *recorder) recordSpeed() {
	t, req, s := r.t, r.t.request(), r.outcome.Summary
	if id := t.exit.Vendor; id != nil && s.Outcome == site.Normal {
		mayLogIn := req.Page.IsPost && !t.Site().RepeatsPost(req.Page.Path)
		if req.keepsExit() || mayLogIn || s.Grade == site.Redirected {
			id.KeepForReturn(r.now)
		}
	}

	response := judgement.Response{
		Timing:   r.outcome.Timing,
		Summary:  s,
		Verified: req.Page.ServerName != "",
		Renewal:  judgement.Renewal{Escapes: req.escapes, RejectedNew: req.rejectedNew == t.exit.Proxy},
	}
	r.m.carryOut(t, r.m.evidence.Performance.Responded(&t.subject, &response, r.now), r.now)
}

// recordServed records a normal response. Because the site is now known to work, it also starts the
// checks that can show whether the site refuses other exits.
func (r *recorder) recordServed() {
	m, t, req, s := r.m, r.t, r.t.request(), r.outcome.Summary
	if s.Grade == site.Erred || t.isOutdated() {
		return
	}
	if t.lease != nil {
		t.lease.Served = true
	}

	noteServed(t, s)
	m.recordClass(t, s, r.now)
	mayBeTied := t.need().Returns && t.Ref() == req.LastExit
	served := blocks.Served{
		Request:   t.described(),
		Grade:     s.Grade,
		Static:    s.Static,
		Large:     s.Large,
		Has:       s.Has,
		MayBeTied: mayBeTied,
	}
	r.found.Checks = m.carryOut(t, m.evidence.RecordServed(&t.subject, &served, r.now), r.now)
	m.carryOut(t, m.evidence.PlatformServed(&t.subject, r.platformResponse(), &served, r.now), r.now)
	req.crawled.Connected(t.spec.Name)
	if s.Grade == site.Served && !req.isRobots() { // many hosts refuse everything but their robots.txt
		req.crawled.Served(t.sent, r.now)
		forgetEarlierRefusal(t)
	}
	if !req.Page.staysInTier() {
		m.evidence.Breadth.AddWork(t.client.Principal, cmp.Or(t.subject.PlatformKey().Site, t.Site().Key), r.now)
	}
	if !mayBeTied {
		r.settleUnproven()
	}
}

func (r *recorder) recordFailure() {
	recordVendorsLimit(r.t, &r.outcome, r.now)
	r.found.Assessment = assess(r.t, r.now)
	if r.outcome.MayBeChance {
		r.recordSetback()
	}
	if r.outcome.RefusedTunnel && r.found.JustReached {
		r.recordRefusal()
	}
	r.recordVersion()
}

// recordRefusal finds out whether the proxy's group has begun to forbid the request's host. That
// matters only to a crawler of several sites. Any other is better off waiting, because the refusal
// may be brief, and errors without a delay would use up its URLs in seconds.
func (r *recorder) recordRefusal() {
	t, store := r.t, r.m.evidence
	site := cmp.Or(t.subject.PlatformKey().Site, t.Site().Key)
	if store.Breadth.CrawlsOtherSites(t.client.Principal, site, r.now) {
		r.found.ForbidsHost = store.Refusals.Refused(&t.subject, t.request().Page.Address, t.sent, r.now)
	}
}

// recordSetback counts the failure of an inspected try. It reports whether that failure is within
// the usual failure rate of the proxy's group, and so says nothing about the site.
func (r *recorder) recordSetback() (ordinary bool) {
	t, o, performance := r.t, &r.outcome, &r.m.evidence.Performance
	switch known := t.known(); {
	case o.Step == quality.Receiving:
	case !known.Overview().Reached && !t.candidates(r.now).hasDearer(t.spec.Tier):
		// Most hosts that have never responded are dead. They are worth further tries only if those
		// tries can save money.
		return false
	case t.admission.isTest && !performance.Group(&t.subject, r.now).IsFlaky(), known.LimitsWith(o.Sign, r.now):
		// This failure is expected of the site: the try tests a held-back exit, or the site is
		// known to signal its limit in this way.
		return false
	}

	r.found.Ordinary = performance.Failed(&t.subject, o.Step, r.now)
	if r.found.Ordinary || o.Step == quality.Receiving { // package blocks judges failures before the response body
		t.request().addSetback(setback{t, o.Step, r.found.Ordinary})
	}
	return r.found.Ordinary
}

// recordLoss records a try that has lost to another try of its request, which is no evidence about
// the site. But a firewall that drops the packets of one exit would then never be noticed, so an
// exit that loses unusually often is tested with a control request.
func (r *recorder) recordLoss() {
	m, t, req := r.m, r.t, r.t.request()
	lost := setback{try: t, step: r.outcome.Step}
	if t.purpose == forInspection {
		lost.isOrdinary = m.evidence.Performance.Failed(&t.subject, lost.step, r.now)
		if t.WasCut() {
			m.evidence.Performance.Overtaken(&t.subject, r.now.Sub(t.sent), r.now)
		}
	}

	// The next regular probe of an entry with a price per GB is minutes away. A host that has never
	// responded is no reason to pay for an earlier one, because it is probably dead.
	isRarelyProbed := t.spec.InList() && t.spec.PerGB > 0
	if isRarelyProbed && t.purpose == forInspection && lost.step == quality.Connecting &&
		t.known().Overview().Reached {
		m.evidence.Health.Doubt(&t.subject)
	}

	req.addSetback(lost)
	switch {
	case t.exit.Vendor != nil && !req.keepsExit():
		m.inventory.Vendor.Renew(t.exit.Vendor, r.now)
	case t.exit.Vendor != nil, lost.isOrdinary, lost.step == quality.Receiving:
	case t.purpose == forRelay: // the proxy may be frozen
		m.evidence.Health.Avoid(&t.subject, r.now)
	case t.Site().MaxTries() > 1 && !req.Page.BestEffort && t.known().Overview().Reached:
		t.link.silenced.Store(true)
		r.found.Checks = m.checkSilence(t, r.now)
	}
}
