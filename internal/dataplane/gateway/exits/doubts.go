package exits

import (
	"slices"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// maxSetbacks bounds the setbacks that one request remembers.
const maxSetbacks = 16

// history is what the earlier tries of a request may show about their exits. It is guarded by the
// Manager's mutex.
type history struct {
	// suspects has the tries that could not reach the site, or have shown a bad certificate. They count
	// against their proxies once a later try shows that the site works.
	suspects []*Try
	setbacks []setback
	// rejections has the rejections that were judged. They show something about the site once the
	// request has succeeded.
	rejections []*blocks.RejectedTry
	// misrouted is the last try whose address family may have kept it from the site.
	misrouted *Try
	// leaving is the last failed try of the session.
	leaving *Try
	// successor has opened a test tunnel after leaving has failed. The session moves to its proxy.
	successor *Try
	// escapes asks for a new exit ID of a rotating proxy (evidence.Renewal).
	escapes bool
	// rejectedNew is the proxy of the last new exit ID whose first request was rejected.
	rejectedNew *inventory.Proxy
	// limitedBy is the ID of the last proxy whose vendor has applied its own limit to the request.
	limitedBy string
	// limitedUntil is when the request may use that proxy again.
	limitedUntil time.Time
}

// setback is a try that has failed or was overtaken. Further tries prefer other proxies.
type setback struct {
	try  *Try
	step quality.Step
	// isOrdinary says that the failure is within the usual failure rate of the proxy's group.
	isOrdinary bool
}

// describe returns a gatewayapi.ProxyFinding.LastError.
func (s setback) describe() string {
	if s.try.status != 0 && s.step != quality.Receiving {
		return "status " + strconv.Itoa(s.try.status)
	}
	return s.step.Failure()
}

func (h *history) addSetback(s setback) {
	isKnown := slices.ContainsFunc(h.setbacks, func(other setback) bool { return other.try == s.try })
	if !isKnown && len(h.setbacks) < maxSetbacks {
		h.setbacks = append(h.setbacks, s)
	}
}

// addFailure remembers t, which has got no usable response.
func (h *history) addFailure(t *Try) {
	if t.session != nil {
		h.leaving = t
	}
	if t.blame == BlameRoute || t.blame == BlameUnclear && t.spec.IPv6 { // many sites have no IPv6 address
		h.misrouted = t
	}

	if t.blame.IsInDoubt() {
		h.suspects = append(h.suspects, t)
	} else if t.blame == BlameChance {
		h.addSetback(setback{try: t, step: quality.Connecting})
	}
}

// Excuse holds nothing against the proxies that have not reached the site so far.
func (s *Search) Excuse() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.request.suspects = nil
}

// settleSuspects counts the earlier failures of the request against their proxies. It is called
// after a response from the site, which shows that the site has not caused those failures.
func (r *recorder) settleSuspects() {
	t, req := r.t, r.t.request()
	for _, suspect := range req.suspects {
		switch sameProxy := suspect.exit.Proxy == t.exit.Proxy; {
		case suspect.blame == BlameCertificate:
			// The certificate counts as forged only if both tries have used the same trust settings,
			// because another Site or CA may accept it. A rotating vendor is not blamed, because its
			// bad exit has already been dropped.
			if suspect.trust() == t.trust() && suspect.exit.Vendor == nil && !sameProxy {
				suspect.countAsFailed()
				r.m.evidence.Performance.Forged(&suspect.subject, r.now)
			}
		case !sameProxy:
			suspect.countAsFailed()
			r.m.evidence.Health.Strike(&suspect.subject, r.now)
		case suspect.Effort == breadth.Full:
			// With less effort, the transport has not repeated the failed connection itself, so the
			// proxy's success excuses it.
			suspect.countAsFailed()
		}
	}
	req.suspects = nil
}

// settleSetbacks counts the earlier failed or overtaken tries of the request against their proxies.
// It is called after a response, which shows that neither the site nor the URL was the cause. The
// response to a last resort (Need.LastResort) shows nothing, because its body may break off like
// the earlier bodies.
func (r *recorder) settleSetbacks() {
	req, performance := r.t.request(), &r.m.evidence.Performance
	if r.t.need().LastResort {
		return
	}

	for _, s := range req.setbacks {
		if s.isOrdinary {
			performance.Group(&s.try.subject, r.now).AddFailure(s.step)
		}
		s.try.countAsFailed()
		performance.Blame(&s.try.subject, s.describe(), r.now)
	}
	req.setbacks = nil
}

// settleUnproven is called after a normal response. Other exits may have rejected the same request
// earlier, when no control request could test them. settleUnproven suspects those exits again,
// because the URL is now known to work.
func (r *recorder) settleUnproven() {
	for _, earlier := range r.t.need().Exclusions.Unproven {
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
