package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// This file starts a crawl from the rate of an earlier one.

const (
	// CrawlGap is how long a site must have had no request for the next one to begin a new crawl. It
	// is shorter than quietTime, so that each crawl starts with either a current or a remembered rate.
	CrawlGap = 5 * time.Minute
	// A recheck raises the remembered rate by recheckFactor within recheckRise.
	recheckFactor, recheckRise = 2, 4 * time.Second
	// calmTime is how long requests are queued at a rechecked rate before it may rise as usual.
	calmTime = time.Minute
	// outgrownBy is how much more than its remembered rate and burst a site must accept to show that
	// its limit was raised or lifted.
	outgrownBy = 1.3
)

// recheck finds out whether a remembered limit without a penalty still exists. The rate rises quickly,
// which also uses the site's burst, and returns to the remembered one at the first rejection. The usual
// probing would cost several rejections for each exit, and would not end before a short crawl does.
type recheck struct {
	isUnderWay bool
	// calm is what is left of calmTime.
	calm time.Duration
}

// factor returns how far the rate is raised once requests have been queued for the time waited.
func (c recheck) factor(waited time.Duration) float64 {
	if !c.isUnderWay {
		return 1
	}
	return 1 + (recheckFactor-1)*min(max(waited, 0).Seconds()/recheckRise.Seconds(), 1)
}

// recall begins a crawl as if it had just learned the rate r, unless the site has a more recent one.
func (t *timeline) recall(r *gatewayapi.LearnedRate, now time.Time) {
	e := t.estimate
	if r.PerExit <= 0 || e != nil && (e.hold.applies() || now.Sub(e.limitedAt) < CrawlGap) {
		return
	}

	e = inheritedEstimate(r, now)
	e.recheck.isUnderWay = !e.hold.applies()
	e.evidence.beforeFirst.pages = min(max(r.Burst, 0), maxBurst)
	t.estimate = e
	t.expiry = expiry{highest: e.base}
	t.lesson = lesson{rate: &gatewayapi.LearnedRate{
		PerExit: e.base, Window: gatewayapi.MillisOf(e.window), Burst: e.evidence.beforeFirst.pages,
	}}
}

// endRecheck returns to the remembered rate, because the site has rejected a request. If that has
// come where the remembered limit would put it, the rate is confirmed for another week. A random
// rejection, or that of a tighter limit, mostly comes before the burst is used.
func (t *timeline) endRecheck(now time.Time) {
	e, l := t.estimate, &t.lesson
	if e == nil || !e.recheck.isUnderWay {
		return
	}
	e.recheck = recheck{calm: calmTime}
	e.waited, e.backlogged = 0, 0
	e.incidentEnds = now.Add(presence + e.window)

	if l.rate != nil && l.lead >= (l.rate.Burst-leastCredit)/2 {
		l.isNews = true
	}
}

// checkOutgrown follows a turn. It withdraws the lesson once the site has accepted more than that limit
// would have allowed. The learned rate cannot show that, because it also rises while a burst or a slow
// crawler hides the limit.
func (t *timeline) checkOutgrown(now time.Time) {
	l := &t.lesson
	if l.rate == nil {
		return
	}

	allowed, turn := l.rate.PerExit*now.Sub(l.lastTurn).Seconds(), 1/float64(max(t.present, 1))
	l.lead = max(l.lead-allowed, 0) + turn
	l.excess = max(l.excess-outgrownBy*allowed, 0) + turn
	l.lastTurn = now
	if l.excess <= l.rate.Burst+fewPages {
		return
	}

	l.set(nil)
	if t.estimate.recheck.isUnderWay {
		t.estimate = nil
	}
}
