package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// This file is about the rate that one crawl leaves for the next. recall.go starts a crawl from it.

const (
	// lessonShare is the fraction of the measured rate that is remembered. The rest allows for
	// requests that overtake each other, and for the error of the measurement.
	lessonShare = 0.95
	// lessonPages is how many pages must lie between rejections to confirm a rate.
	lessonPages = 15
	// lessonMemory is how many pages of earlier measurements are added to a new one.
	lessonMemory = 300
	// leastCredit is the smallest burst with which a limit saves up the time in which an exit sends
	// nothing. Without such credit, each pause makes the measured rate too low.
	leastCredit = 2
	// refuted is the fraction of a remembered rate to which rejections must lower the learned one to
	// withdraw it, if they confirm no other.
	refuted = 0.6
	// maxBurst bounds a remembered burst, so that an absurd one cannot keep a rate from being outgrown.
	maxBurst = 1000
)

// Lesson is what a crawl has shown about the rate of a site.
type Lesson struct {
	Key
	// Host is one host of the site.
	Host string
	// Principals are those whose requests were paced.
	Principals []string
	// Rate is the rate that rejections have just confirmed. It is nil if the last such rate has
	// turned out to be wrong.
	Rate *gatewayapi.LearnedRate
}

// lesson is the state of a Lesson in a timeline.
type lesson struct {
	// rate is the confirmed or the remembered rate, or nil.
	rate *gatewayapi.LearnedRate
	// isNews says that the Scheduler has not passed rate on yet.
	isNews bool
	// lead is how many turns each exit has had beyond what rate allows, and excess how many beyond
	// outgrownBy times that. Both are as of lastTurn.
	lead, excess float64
	lastTurn     time.Time
}

func (l *lesson) set(rate *gatewayapi.LearnedRate) { *l = lesson{rate: rate, isNews: true} }

// review follows a limit that e has met.
func (l *lesson) review(e *estimate) {
	switch rate := e.confirmedRate(); {
	case rate != nil:
		l.set(rate)
	case l.rate != nil && e.base < refuted*l.rate.PerExit:
		l.set(nil)
	}
}

// evidence is what the limits of one estimate have shown about the site. It does not depend on the
// rate at which the crawl has started, so that a remembered rate cannot sink from night to night.
type evidence struct {
	// beforeFirst has the pages of one exit before the site's first rejection.
	beforeFirst pageRun
	// between is the sum of the recent gatewayapi.Limit.Sustained.
	between pageRun
}

// add takes a limit that one of so many gateways has met.
func (v *evidence) add(l gatewayapi.Limit, gateways int) {
	if v.beforeFirst == (pageRun{}) && !l.Isolated && l.Cycle == 0 {
		v.beforeFirst = runBefore(l)
		v.beforeFirst.pages *= float64(gateways)
	}
	if s := l.Sustained; s.Pages > 0 && s.Time > 0 {
		kept := min(lessonMemory/v.between.pages, 1)
		v.between.pages = kept*v.between.pages + float64(s.Pages*gateways)
		v.between.seconds = kept*v.between.seconds + s.Time.Duration().Seconds()
	}
}

// confirmedRate returns the rate for the next crawl, or nil if the limits have not confirmed one.
func (e *estimate) confirmedRate() *gatewayapi.LearnedRate {
	v, settled := e.evidence, e.settledRate()
	burstAt := func(rate float64) float64 {
		return min(max(v.beforeFirst.pages-rate*v.beforeFirst.seconds, 0), maxBurst)
	}

	rate := settled
	switch {
	case !e.reach.all:
		return nil
	case e.hold.applies():
	case v.between.pages < lessonPages:
		return nil
	default:
		// In a short crawl, a burst lifts the learned rate far above the limit.
		rate = lessonShare * v.between.pages / v.between.seconds
		if burstAt(rate) < leastCredit {
			rate = max(rate, settled)
		}
	}
	return &gatewayapi.LearnedRate{
		PerExit: rate, Window: gatewayapi.MillisOf(e.window), Burst: burstAt(rate),
		Punished: e.hold.cost == lostExit, Hold: gatewayapi.MillisOf(e.hold.length),
	}
}

// settledRate returns the rate at which e has settled after a limit, or at which its search will end.
// It returns 0 if that is not known yet.
func (e *estimate) settledRate() float64 {
	switch e.phase {
	case steady:
		return e.base
	case searching:
		return e.ceiling
	default:
		return 0
	}
}

// checkExpiry ends the estimate if nothing supports it. A rate that has collapsed came from an outage.
func (t *timeline) checkExpiry(now time.Time) {
	before := t.estimate
	t.estimate = t.expiry.check(before, now)
	if before != nil && t.expiry.tested == before {
		t.lesson.set(nil)
	}
}

// takeLesson returns what is new since the last call.
func (t *timeline) takeLesson(key Key) (_ Lesson, isNews bool) {
	if !t.lesson.isNews {
		return Lesson{}, false
	}
	t.lesson.isNews = false

	l := Lesson{Key: key, Host: t.host, Rate: t.lesson.rate}
	for _, c := range t.claims.all {
		l.Principals = append(l.Principals, c.principal.name)
	}
	return l, true
}
