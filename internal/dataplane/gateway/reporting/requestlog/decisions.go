package requestlog

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// decisions is what the gateway has made of a try that got no page.
type decisions struct {
	verdict blocks.Verdict
	// oldCookies says that the try was probably refused for cookies that belong to another address.
	// The user is shown that in place of the verdict.
	oldCookies bool
	// verdictRule is the name of the rule that has given the verdict.
	verdictRule string
	// next has the names of the rules that have decided what follows the try.
	next []string
}

var verdictNames = map[blocks.Verdict]string{
	blocks.ExitRefused: "refused", blocks.Paused: "paused",
	blocks.PausedOnSuspicion: "paused", blocks.Forbidden: "forbidden",
	blocks.ProbablyOccasional: "occasional", blocks.Occasional: "occasional", blocks.Unknown: "unknown",
}

func (d *decisions) describe(t *gatewayapi.RecentTry) {
	t.Verdict = verdictNames[d.verdict]
	if d.oldCookies {
		t.Verdict = "old_cookies"
	}
	t.VerdictRule = d.verdictRule
	t.NextRules = strings.Join(d.next, " ")
}

// openDecisions returns the decisions about the last try, which must exist.
func (r *Record) openDecisions() *decisions {
	last := &r.tries[len(r.tries)-1]
	if last.decisions == nil {
		last.decisions = &decisions{}
	}
	return last.decisions
}

// SetVerdict notes what the response to the last try has turned out to mean.
func (r *Record) SetVerdict(found *blocks.Diagnosis) {
	d := r.openDecisions()
	d.verdict = found.Verdict
	d.oldCookies = found.BlamesCookies
	d.verdictRule = found.Rule
}

// SetClass notes the class of the last try, which must exist.
func (r *Record) SetClass(c gatewayapi.TryClass) { r.tries[len(r.tries)-1].Class = c }

// AddNextRule notes a rule that has decided what follows the last try. There are several if the
// request finds no exit at first. It does nothing before the first try, or if the rule was noted
// for that try already.
func (r *Record) AddNextRule(name string) {
	if len(r.tries) == 0 {
		return
	}
	if d := r.openDecisions(); len(d.next) < gatewayapi.MaxNextRules && !slices.Contains(d.next, name) {
		d.next = append(d.next, name)
	}
}

// SetStopRule notes the rule that has given the request up.
func (r *Record) SetStopRule(name string) { r.openDetails().stopRule = name }

// SetExitRule notes why the request has waited for an exit or has got none. It ignores an empty name.
func (r *Record) SetExitRule(name string) {
	if name != "" {
		r.openDetails().exitRule = name
	}
}

// Forbidden reports whether the last verdict was that the site refuses the URL.
func (r *Record) Forbidden() bool {
	for _, t := range slices.Backward(r.tries) {
		if d := t.decisions; d != nil && d.verdict != blocks.Undecided {
			exitWorks := d.verdict == blocks.Forbidden || d.verdict == blocks.Occasional
			return exitWorks && !d.oldCookies
		}
	}
	return false
}
