package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// record passes an event of t to package judgement, and carries out the effects. Like carryOut, it
// returns the checks of other exits that the event begins.
func (m *Manager) record(t *Try, event blocks.Event, now time.Time) []*Check {
	return m.carryOut(t, m.evidence.Record(&t.subject, event, now), now)
}

// carryOut is the only place that acts on what package judgement has concluded from t. It returns
// the checks of other exits that the effects begin. A check of the exit of t is left in t.check,
// because it must wait until t has ended.
func (m *Manager) carryOut(t *Try, effects judgement.Effects, now time.Time) (checks []*Check) {
	vendor := m.inventory.Vendor
	for _, name := range effects.RefusedIDs {
		vendor.GiveUp(vendor.Find(name))
	}

	if effects.MayBeFixed {
		vendor.GiveUpIfFixed(t.exit.Proxy)
	}
	if effects.RenewID {
		vendor.Renew(t.exit.Vendor, now)
	}

	for _, check := range effects.Checks {
		switch p := m.view.Instance(check.Exit.Name, check.Exit.ID); {
		case check.Exit.ID == t.subject.ExitID:
			t.check = check
		case p != nil:
			checks = append(checks, m.newCheck(check, t.forCheckOf(anyExitOf(p), p.Spec), nil, now))
		default: // the exit to check is gone
			m.record(t, blocks.TestSkipped{Check: check}, now)
		}
	}

	m.notify(effects)
	return checks
}

// notify carries out the effects that do not depend on a particular try: it passes on learned
// rates, asks for a report and wakes waiting requests.
func (m *Manager) notify(effects judgement.Effects) {
	for _, rate := range effects.Rates {
		m.o.Pacing.Learn(rate.Key, rate.Limit)
	}
	if effects.ReportDue {
		m.o.ReportDue.Send()
	}
	if effects.Wake {
		m.waiting.wake()
	}
}

// described returns the request of t in the form that package blocks needs.
func (t *Try) described() blocks.Request {
	r, governing := t.request(), t.Site()
	page := &r.Page
	// A URL that has just worked is unlikely to be forbidden. Each of its rejections therefore gets
	// a new request ID, and counts as much as the rejection of another URL.
	if page.JustWorked || page.HasBody && r.id == 0 {
		t.m.lastRequestID++
		r.id = t.m.lastRequestID
	}

	origin := blocks.Origin{
		Site:        t.subject.Scope.Key,
		Principal:   t.client.Principal,
		Group:       t.spec.Group,
		Address:     page.Address,
		ServerName:  page.ServerName,
		Host:        page.Authority,
		ControlPath: governing.ControlPath(), NoControls: governing.MaxTries() == 1, NoLearning: !governing.Learns(),
	}

	if t.m.evidence.Sites.Scopes(t.subject.SiteKey()).MayBeSection(r.classes.Path) {
		origin.Class = r.classes.Path
	}

	return blocks.Request{
		Exit: t.m.view.Describe(t.exit), Origin: origin, Sent: t.sent, Path: page.Path,
		Use: page.Use, OwnExit: page.OwnExit, ID: r.id + page.Range, Login: page.Login, Link: page.Link,
		BestEffort: page.BestEffort, KeepsExit: r.keepsExit(), IsHead: page.IsHead,
		Earlier: r.rejections, Rates: t.search.turns.rates,
	}
}

// recordClass passes the response to a client's try to package scopes, which finds the parts of a
// site that have a limit of their own. If t belongs to such a part by now, its further evidence
// goes to the record of that part.
func (m *Manager) recordClass(t *Try, s *site.Summary, now time.Time) {
	r := t.request()
	response := judgement.ClassResponse{
		Request:     r.inClass(t.exit, t.sent),
		URL:         r.Page.Path,
		WasRejected: len(r.rejections) > 0,
		Summary:     s, Tests: t.admission.scopeTest,
	}
	m.carryOut(t, m.evidence.Sites.RecordClass(&t.subject, &response, now), now)
	if !t.admission.isTrial { // a trial request through a blocked group must end in the record in which it began
		t.subject.Scope = m.evidence.Sites.ScopeOf(t.subject.SiteKey(), r.classes)
	}
}
