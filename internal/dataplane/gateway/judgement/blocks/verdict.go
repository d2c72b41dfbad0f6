package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// ask returns what a table decides about a subject, and traces the rule.
func ask[View, Result any](m moment, table rules.Table[View, Result], view View, about Subject) rules.Decision[Result] {
	decision := table.Decide(view)
	m.site.table.Trace.Rule(decision.Rule, about)
	return decision
}

// rule gives r the ruling of the rule with that name. If that blames the request, the rejection
// counts against its login, and rules.Amend has the last word.
func (o *observation) rule(r *RejectedTry, ruling rules.Ruling, name string) {
	if !ruling.BlamesRequest || r.OldCookies {
		o.decide(r, ruling, name)
		return
	}

	stopsLogin := r.Login != 0 && model.CanBeLimit(r.Sign) && o.countAgainstLogin(r)
	view := rules.Blamed{Rejection: o.rejectionView(r), Ruling: ruling, StopsLogin: stopsLogin}
	if amended := ask(o.moment, rules.Amend, view, r.Subject()); amended.Matched() {
		ruling, name = amended.Then.Of(ruling), amended.Rule
	}

	switch {
	case ruling.OnLogin:
		o.doubtRefusals(r, gatewayapi.Limits)
	case ruling.Verdict == Forbidden:
		o.note(gatewayapi.Forbids, r.Sign)
	case ruling.Verdict == Occasional && r.Sign.Outcome != site.Refused:
		o.note(gatewayapi.Errs, r.Sign)
	}
	o.decide(r, ruling, name)
}

// decide ends the wait for the diagnosis of r. It adds how many further tries the request gets.
func (o *observation) decide(r *RejectedTry, ruling rules.Ruling, name string) {
	view := rules.Judged{Rejection: o.rejectionView(r), Ruling: ruling}
	ending := ask(o.moment, rules.LastTry, view, r.Subject())
	allowance := ask(o.moment, rules.ExtraTries, view, r.Subject()).Then

	if r.Sign == site.UsedUpQuota { // No request is rejected, so nothing else explains the pauses.
		o.note(gatewayapi.Limits, r.Sign)
	}

	if !view.LinkTests().Until.IsZero() {
		o.doubtRefusals(r, gatewayapi.Forbids)
	}

	r.frequency = view.Frequency()
	tries, strikes := r.countTries()
	ruling.Final = ruling.Final || ending.Matched()
	ruling.NoSearch = ruling.NoSearch || allowance.NoSearch
	r.Diagnosis = Diagnosis{
		Ruling:        ruling,
		Rule:          name,
		LastTryRule:   ending.Rule,
		Strikes:       strikes,
		ExtraTries:    allowance.Count(tries, r.Sign),
		BlamesCookies: ending.Then.BlamesCookies,
		MayBeDeadLink: view.MayBeDeadLink(),
		LinkTests:     view.LinkTests(),
	}

	o.site.table.Trace.Verdict(r.Diagnosis, r.Subject())
	o.emit(Wake{})
}
