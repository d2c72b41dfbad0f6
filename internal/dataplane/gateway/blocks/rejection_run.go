package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// rejectionRun is about the rejections of an exit since its last normal response.
type rejectionRun struct {
	// since is when the first rejection with this kind of sign arrived, and last when the last one did, with sign.
	since, last time.Time
	sign        site.Sign
	// pauses includes the earlierPauses, which followed another kind of sign.
	pauses, earlierPauses int
	// end is the last one that the site has stated, and endsPassed counts the ends after which the exit was still rejected.
	end        time.Time
	endsPassed int
	// singledOut counts the tests, since the site last reopened, that were rejected although another exit had just been served.
	singledOut int
	// confirmed says that the exit was shown to be the cause, and lasting that waiting has not helped.
	confirmed, lasting bool
	// unexplained says that a check has not shown the exit to be the cause, for example because it got / but no page could be a control.
	unexplained bool
	// elsewhere says that another gateway has sent the last tests.
	elsewhere bool
	// trial says that the exit was banned as a trial.
	trial bool
	rest  rest
}

// namesEnd reports whether the site has stated an end that is still believed.
func (k *rejectionRun) namesEnd() bool { return k.sign.HasRetryAfter && k.endsPassed < falseEnds }

// isLastingRefusal reports whether the exit is not worth waiting for.
func (k *rejectionRun) isLastingRefusal() bool {
	return k.lasting && k.sign.Outcome == site.Refused && !k.namesEnd()
}

// continuesWith reports whether a rejection belongs to k. A limit can end in a ban, which must last by itself.
func (k *rejectionRun) continuesWith(sign site.Sign) bool {
	return !k.since.IsZero() && k.sign.Outcome == sign.Outcome
}

func (k *rejectionRun) add(e exitEvent, f exitFacts) {
	if !k.continuesWith(e.sign) {
		*k = rejectionRun{since: e.sent, last: e.sent, pauses: k.pauses, earlierPauses: k.pauses}
	}
	if !k.end.IsZero() && !e.sent.Before(k.end) {
		k.endsPassed++
		k.end = time.Time{}
	}
	// A test that cannot connect does not extend a block, so it need not follow a quiet time.
	rested := e.sent.Sub(k.last) >= model.QuietPause || model.CannotConnect(e.sign)
	// Under a limit, the last request may have used up what its control needed, although only its URL was rejected. Many tests rule that out,
	// unless the site has URLs that always get this sign, because every client may be holding one, or unless a check has found nothing.
	mayBeURL := k.pauses <= len(pauses) || f.meansBadURL || k.unexplained
	crowded := e.kind == confirmed && !rested && f.endsByItself && mayBeURL
	stillLasting := k.lasting && !crowded
	// A timeout and its control take long by themselves, and a flaky proxy causes both by chance. Only a test after a pause shows that waiting
	// has not helped.
	hasWaited := k.pauses > 0 && rested
	hasLasted := f.lastingAfter > 0 && e.now.Sub(k.since) >= f.lastingAfter && hasWaited
	k.lasting = stillLasting || hasLasted
	if f.reopened.After(k.last) {
		k.singledOut = 0
	}
	if f.othersServed && rested {
		k.singledOut++
	}
	k.elsewhere = false
	k.last = e.now
	k.sign = e.sign
}

// nextPause returns how long the exit is paused if the site has stated no end.
func (k *rejectionRun) nextPause(f exitFacts, now time.Time) time.Duration {
	lasted := now.Sub(k.since)
	switch {
	case k.pauses < len(pauses):
		return pauses[k.pauses]
	case f.awaitsComparison && !f.endsByItself:
		// A ban may be waiting for the next test. Under a known limit, more tests would only take its few pages.
		return model.QuietPause
	case f.othersServed, k.sign.Outcome == site.Limited:
		return min(max(model.QuietPause, lasted/3), model.LongestPause)
	case k.sign.Outcome == site.Refused: // the site may have banned every exit, and its first page ends the pauses of all
		return min(max(model.QuietPause, lasted/8), slowestRetest)
	}
	// While no exit works, the group's circuit breaker keeps the tests rare, and they must notice the end of an outage soon.
	return model.QuietPause
}
