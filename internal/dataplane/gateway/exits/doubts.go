package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
)

// settleSuspects counts the earlier failures of the request against their proxies. It is called
// after a response from the site, which shows that the site has not caused those failures.
func (r *recorder) settleSuspects() {
	t, doubts := r.t, &r.outcome.Earlier.Doubts
	for _, suspect := range doubts.Suspects {
		sameProxy := suspect.exit.Proxy == t.exit.Proxy
		if sameProxy && suspect.Effort != breadth.Full {
			// The same proxy has now succeeded, so the failure does not count against it. If the
			// request had got the full effort (breadth.Full), the transport would have repeated the
			// failed connection itself.
			continue
		}

		suspect.countAsFailed()
		if !sameProxy {
			r.m.evidence.Health.Strike(&suspect.subject, r.now)
		}
	}

	for _, forged := range doubts.Untrusted {
		// The certificate counts as forged only if both tries have used the same trust settings,
		// because another Site or CA may accept it. A rotating vendor is not blamed, because its
		// bad exit has already been dropped.
		if forged.trust() == t.trust() && forged.exit.Vendor == nil && forged.exit.Proxy != t.exit.Proxy {
			forged.countAsFailed()
			r.m.evidence.Performance.Forged(&forged.subject, r.now)
		}
	}
	r.found.SuspectsSettled = true
}

// settleSetbacks counts the earlier failed or overtaken tries of the request against their proxies.
// It is called after a response, which shows that neither the site nor the URL was the cause. The
// response to a last resort (Need.LastResort) shows nothing, because its body may break off like
// the earlier bodies.
func (r *recorder) settleSetbacks() {
	need, performance := r.outcome.Earlier, &r.m.evidence.Performance
	if need.LastResort {
		return
	}

	for _, s := range need.Doubts.Setbacks {
		if s.Ordinary {
			performance.Group(&s.Try.subject, r.now).AddFailure(s.Step)
		}
		s.Try.countAsFailed()
		performance.Blame(&s.Try.subject, r.now)
	}
	r.found.SetbacksSettled = true
}

// settleUnproven is called after a normal response. Other exits may have rejected the same request
// earlier, when no control request could test them. settleUnproven suspects those exits again,
// because the URL is now known to work.
func (r *recorder) settleUnproven() {
	for _, earlier := range r.outcome.Earlier.Exclusions.Unproven {
		if r.clearsURL(earlier) && isStillInUse(earlier, r.now) {
			again := blocks.ServedElsewhere{RejectedTry: earlier.suspicion.rejection, Control: r.controlFor(earlier)}
			r.found.Checks = append(r.found.Checks, r.m.record(earlier, again, r.now)...)
			r.found.Checks = r.m.addOwnCheck(r.found.Checks, earlier, nil, r.now)
		}
	}
}

// clearsURL reports whether the response shows that the URL was not why an earlier try was rejected.
func (r *recorder) clearsURL(earlier *Try) bool {
	t, s := r.t, r.outcome.Summary
	// Some sites keep their robots.txt from data centres, and still serve them pages.
	isRobotsInOtherTier := earlier.spec.Tier != t.spec.Tier && t.request().isRobots()
	lacked := earlier.suspicion.rejection.Sign.Lacks
	stillLacksText := lacked != 0 && lacked != s.Has
	return s.Grade >= site.Redirected && !isRobotsInOtherTier && !stillLacksText
}

// isStillInUse reports whether the exit of an ended try can get further requests for its host.
func isStillInUse(t *Try, now time.Time) bool {
	p := t.exit.Proxy
	return !t.isOutdated() && !p.Removed && p.Spec.Available &&
		!t.m.view.CooldownFor(t.client, t.exit, t.subject.Host, now).Active()
}

// controlFor returns the page that has just been fetched, if that page can serve as the control
// request for the exit of an earlier try. Otherwise it returns the zero value.
func (r *recorder) controlFor(earlier *Try) blocks.Control {
	page, s := &r.t.request().Page, r.outcome.Summary
	mayRefetch := page.Use == ownership.AsSent && !page.OwnExit && earlier.Site().ControlPath() == ""
	if earlier.exit.Proxy.Capped || !mayRefetch { // the lease of a capped proxy has been given back
		return blocks.Control{}
	}
	return blocks.Control{Path: page.Path, Source: blocks.Fetched, Static: s.Static, Large: s.Large, Had: s.Has}
}
