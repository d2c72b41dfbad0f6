package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// rejectionRun records the rejections of an exit since its last normal response.
type rejectionRun struct {
	// since is when the first try was sent that got this kind of rejection.
	since time.Time
	// last is when the last rejection arrived.
	last time.Time
	// sign is the kind of the last rejection.
	sign site.Sign

	// pauses counts the pauses, including the earlierPauses.
	pauses int
	// earlierPauses counts the pauses that followed another kind of rejection.
	earlierPauses int
	// end is the last end that the site has stated.
	end time.Time
	// endsPassed counts the stated ends after which the exit was still rejected.
	endsPassed int
	// singledOut counts the requests that tested the paused exit, since the site last reopened, and
	// that were rejected although another exit had just been served.
	singledOut int

	// confirmed says that the exit was shown to be the cause of these rejections.
	confirmed bool
	// lasting says that the exit is still rejected after pauses, and for long enough to be banned.
	lasting bool
	// unexplained says that control requests have not shown the exit to cause the rejections, for
	// example because the front page worked but no other page was fit for a control request.
	unexplained bool
	// elsewhere says that another gateway has sent the last requests that tested the paused exit.
	elsewhere bool
	// trial says that the exit was banned to see whether a new address helps.
	trial bool
	rest  rest
}

// statesEnd reports whether the site has stated an end that is still believed.
func (run *rejectionRun) statesEnd() bool {
	return run.sign.HasRetryAfter && run.endsPassed < falseEnds
}

// isLastingRefusal reports whether the site still refuses the exit after pauses, and has stated no
// end that is still believed. Such an exit is not worth waiting for.
func (run *rejectionRun) isLastingRefusal() bool {
	return run.lasting && run.sign.Outcome == site.Refused && !run.statesEnd()
}

// continuesWith reports whether a rejection of that kind belongs to the run of rejections. A limit
// can end in a ban, and the ban must then last long enough by itself.
func (run *rejectionRun) continuesWith(sign site.Sign) bool {
	return !run.since.IsZero() && run.sign.Outcome == sign.Outcome
}

// add takes a rejection.
func (run *rejectionRun) add(e exitEvent, f exitFacts) {
	if !run.continuesWith(e.sign) {
		*run = rejectionRun{since: e.sent, last: e.sent, pauses: run.pauses, earlierPauses: run.pauses}
	}
	if !run.end.IsZero() && !e.sent.Before(run.end) {
		run.endsPassed++
		run.end = time.Time{}
	}

	// A request that tests the exit and cannot connect does not extend a block, so it need not
	// follow a quiet time.
	wasQuiet := e.sent.Sub(run.last) >= model.QuietPause || model.CannotConnect(e.sign)
	run.lasting = run.isLastingAfter(e, f, wasQuiet)
	if f.reopened.After(run.last) {
		run.singledOut = 0
	}
	if f.othersServed && wasQuiet {
		run.singledOut++
	}

	run.elsewhere = false
	run.last = e.now
	run.sign = e.sign
}

// isLastingAfter reports whether the rejection e shows that waiting has not helped. wasQuiet says that
// the exit was left alone before e.
func (run *rejectionRun) isLastingAfter(e exitEvent, f exitFacts, wasQuiet bool) bool {
	// Under a limit, the last request may have used up what its control request needed, although
	// only its URL was rejected. Many rejected requests after pauses rule that out, with two
	// exceptions: control requests have not shown the cause, or some URLs always get this kind of
	// rejection and every client may be holding such a URL.
	mayBeURL := run.pauses <= len(pauses) || f.meansBadURL || run.unexplained
	controlWasCrowdedOut := e.kind == confirmed && !wasQuiet && f.endsByItself && mayBeURL
	if run.lasting && !controlWasCrowdedOut {
		return true
	}

	// A timeout and its control request take long by themselves, and a flaky proxy causes both by
	// chance. Only a failed request after a pause shows that waiting has not helped.
	hasWaited := run.pauses > 0 && wasQuiet
	return hasWaited && f.lastingAfter > 0 && e.now.Sub(run.since) >= f.lastingAfter
}

// restart lets the run of rejections count towards a ban only from that time on.
func (run *rejectionRun) restart(since time.Time) {
	run.since = since
	run.endsPassed = 0
	run.singledOut = 0
	run.lasting = false
}

// nextPause returns how long the exit is paused if the site has stated no end.
func (run *rejectionRun) nextPause(f exitFacts, now time.Time) time.Duration {
	lasted := now.Sub(run.since)
	switch {
	case run.pauses < len(pauses):
		return pauses[run.pauses]
	case f.awaitsComparison && !f.endsByItself:
		// A ban may be waiting for the next request that tests the exit. Under a known limit, more
		// such requests would only take the few pages that the limit allows.
		return model.QuietPause
	case f.othersServed, run.sign.Outcome == site.Limited:
		return min(max(model.QuietPause, lasted/3), model.LongestPause)
	case run.sign.Outcome == site.Refused:
		// The site may have banned every exit, and its first page ends the pauses of all.
		return min(max(model.QuietPause, lasted/8), slowestRetest)
	}

	// While no exit works, the group's circuit breaker keeps the requests that test paused exits
	// rare, and they must notice the end of an outage soon.
	return model.QuietPause
}
