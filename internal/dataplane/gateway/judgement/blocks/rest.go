package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// This file is about a refused exit that no ban would replace, such as an entry of a list. Doing
// without the exit costs nothing while other exits work, so it rests instead of being tested: it takes
// a request only if no other exit can.

const (
	// firstRest is how long a refused exit is first set aside. Each further rest is four times as long.
	firstRest = time.Minute
	// longestRest bounds the rests, so that the end of a ban is noticed.
	longestRest = time.Hour
	// restIfNeeded is how long an exit rests after each refusal if requests are queued because the
	// other exits have too few turns.
	restIfNeeded = 30 * time.Second
	// untilRetried is how long an exit rests while its refused request is tried elsewhere, beyond the
	// site's usual delay.
	untilRetried = 2 * time.Second
)

// rest records the periods, during one run of rejections, in which an exit is used only if no other
// is available.
type rest struct {
	// count counts the rest periods. It leaves out the short one while the refused request is
	// retried elsewhere.
	count int
	ends  time.Time
}

// next returns the rest period that follows r, during which the exit is used only if no other is
// available. It is r itself if r has only just begun.
func (r *rest) next(now time.Time) rest {
	if r.ends.Sub(now) > firstRest/2 {
		return *r
	}
	length := backoff.Doubling{First: firstRest, Limit: longestRest}.After(2 * r.count)
	return rest{count: r.count + 1, ends: now.Add(length)}
}

// extend makes the exit rest at least until that time, without counting a rest.
func (r *rest) extend(until time.Time) { r.ends = policy.Later(r.ends, until) }

// mayRest reports whether that kind of rejection may set the exit x aside, so that it is used only
// if no other exit is available. Where such refusals have ended by themselves, an exit that has
// worked has probably met a limit, and the crawl needs it back soon.
func (m moment) mayRest(x *exit, sign site.Sign) bool {
	mayHaveMetLimit := x.served && m.site.facts.haveEnded(sign, m.now)
	return !x.Replaceable && !x.Rotating && model.IsBareRefusal(sign) && !mayHaveMetLimit
}

// othersServe reports whether another exit than x has just got a page.
func (m moment) othersServe(x *exit) bool {
	h := &m.site.history
	lastIsOther := h.lastExit != x.ID || x.GroupSize > smallGroup
	return lastIsOther && m.now.Sub(h.last) < justBefore+h.slowest
}

// beginRest sets x aside, so that it is used only if no other exit is available. It is called once
// x has turned out to be the cause of its refusals.
func (o *observation) beginRest(x *exit) {
	x.rejectionRun.rest = x.rejectionRun.rest.next(o.now)
	o.traceRest(x)
	o.noteTreatment(x, true)
	if o.othersServe(x) {
		o.note(gatewayapi.Bans, x.rejectionRun.sign)
	}
}

// endRest handles a page through an exit that was set aside because of that kind of rejection. That
// kind was therefore no ban.
func (o *observation) endRest(sign site.Sign) {
	if o.site.countersBySign.get(sign, o.now).Bans == 0 {
		o.site.findings.Withdraw(gatewayapi.Bans)
	}
}
