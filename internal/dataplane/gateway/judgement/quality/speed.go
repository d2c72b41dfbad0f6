package quality

import (
	"cmp"
	"maps"
	"math"
	"time"
)

const (
	// slowFactor is how many times as long as the pages of the fastest quarter of exits the pages
	// of an exit must take for it to count as slow. The factor is above the usual spread among
	// equal exits.
	slowFactor = 1.75
	// slowMargin is how much longer than the pages of the fastest exits the pages of an exit must
	// take at least for it to count as slow. It keeps jitter from counting on a fast network.
	slowMargin = 100 * time.Millisecond
	// errorsToPassOver is by how many standard errors an exit must be slower than the fastest quarter of
	// exits before requests avoid it. The margin is needed because a page can be slow whatever its exit.
	errorsToPassOver = 2.5
	// errorsToTell is by how many standard errors an exit must be slower than the fastest quarter
	// of exits before it is reported to users as slow.
	errorsToTell = 4.5
	// pagesAveraged is about how many recent pages count for the average time of an exit.
	pagesAveraged = 8
	// deviationsAveraged is about how many recent pages of all exits count for the variance among
	// pages.
	deviationsAveraged = 100
	// firstVariance is the variance of page times that is assumed until pages have been compared.
	firstVariance = 0.5
	// usualPage is a typical page size. The time to receive a larger body is scaled down to this
	// size.
	usualPage = 100 << 10
	// firstRetest is the time after which a slow exit, which requests otherwise avoid, first gets a
	// request again, so that it can show that it has recovered.
	firstRetest = 15 * time.Second
	// slowestRetest is the longest time between two requests that test whether a slow exit has
	// recovered. The time grows for as long as the exit stays slow.
	slowestRetest = 2 * time.Minute
	// comparedExits bounds the exits that are sampled to find the time of the fastest quarter.
	comparedExits = 64
)

var logSlowFactor = math.Log(slowFactor)

// Speeds compares the speeds of the exits at one site. It only tells slow exits from ordinary
// exits, because favouring the fastest exits invites bans. Its times are logarithms of seconds, so
// that one late page weighs little.
type Speeds struct {
	byExit map[string]*exitSpeed
	// reference is the logarithm of the page time, in seconds, that the fastest quarter of exits
	// reach. Other exits are compared with it.
	reference float64
	// stale is the number of further pages after which the field reference, the page time of the
	// fastest exits, is computed again.
	stale int
	// variance is the variance of the times of pages that go through the same exit.
	variance average
}

type exitSpeed struct {
	time     average
	measured time.Time
	// retest is when the exit next gets a request although it is slow.
	retest time.Time
	// slowSince is when the exit became slow. It is zero unless the exit still counted as slow
	// after its last page.
	slowSince time.Time
}

// average is the plain mean of its first values, and becomes a moving average once it has enough
// values.
type average struct {
	value float64
	count float64
}

func (a *average) add(value, span float64) {
	a.count = min(a.count+1, span)
	a.value += (value - a.value) / a.count
}

// Add notes the timing of a page through an exit. Connecting is left out, because only some tries
// need it.
func (s *Speeds) Add(exit string, t Timing, now time.Time) {
	scaled := t.Wait.Seconds() + t.Receive.Seconds()*usualPage/float64(max(t.Size, usualPage))
	x, took := open(&s.byExit, exit), math.Log(max(scaled, time.Millisecond.Seconds()))
	if s.variance.count == 0 {
		s.variance = average{value: firstVariance, count: 2}
	}
	if n, deviation := x.time.count, took-x.time.value; n > 0 {
		s.variance.add(deviation*deviation*n/(n+1), deviationsAveraged)
	}
	if recovered := !x.slowSince.IsZero() && !isLonger(took, s.reference) && isLonger(x.time.value, took); recovered {
		x.time = average{}
	}

	x.time.add(took, pagesAveraged)
	x.measured = now
	s.stale--
	if s.stale < 0 {
		s.compare()
	}
	x.slowSince = cmp.Or(x.slowSince, now)
	if !s.exceeds(x, s.reference, errorsToPassOver) {
		x.slowSince = time.Time{}
	}
	s.Used(exit, now)
}

func (s *Speeds) compare() {
	times := make([]float32, 0, comparedExits)
	for _, x := range s.byExit {
		times = append(times, float32(x.time.value))
		if len(times) == comparedExits {
			break
		}
	}
	s.reference = quantile(times, 0.25)
	s.stale = len(times)
}

func isLonger(took, than float64) bool {
	return took-than > logSlowFactor && math.Exp(took)-math.Exp(than) > slowMargin.Seconds()
}

// exceeds reports whether the exit x is slower than the time than, by at least the given number of
// standard errors. If x has had only one page, that page must have taken over a second.
func (s *Speeds) exceeds(x *exitSpeed, than, errors float64) bool {
	hasEvidence := x.time.count > 1 || x.time.value > 0
	return hasEvidence && isLonger(x.time.value, than) &&
		x.time.value-than > errors*math.Sqrt(s.variance.value/x.time.count)
}

// Used notes that a request goes through an exit. If the exit is slow, the request serves as its
// retest, and the next retest is scheduled.
func (s *Speeds) Used(exit string, now time.Time) {
	if x := s.byExit[exit]; x != nil {
		slowFor := now.Sub(cmp.Or(x.slowSince, now))
		x.retest = now.Add(min(firstRetest+slowFor, slowestRetest))
	}
}

// Slowness returns how many times as long a slow exit takes as the faster exits. It is 0 for an
// exit that is not slow, and for a slow exit that is due to be tested again.
func (s *Speeds) Slowness(exit string, now time.Time) float64 {
	if x := s.byExit[exit]; x == nil || !x.retest.After(now) {
		return 0
	}
	return s.KnownSlowness(exit)
}

// KnownSlowness is like Slowness, but also counts an exit as slow when it is due to be tested
// again. It is for a choice of exit that lasts longer than one request.
func (s *Speeds) KnownSlowness(exit string) float64 {
	x := s.byExit[exit]
	if x == nil || !s.exceeds(x, s.reference, errorsToPassOver) {
		return 0
	}
	return math.Exp(x.time.value - s.reference)
}

// IsClearlySlow reports whether an exit is so certain to be slow that users can be told, or that
// replacing a vendor's ID is worth the cost of a new handshake.
func (s *Speeds) IsClearlySlow(exit string) bool {
	x := s.byExit[exit]
	return x != nil && x.time.count > 1 && s.exceeds(x, s.reference, errorsToTell)
}

// Forget drops an exit that will never be used again.
func (s *Speeds) Forget(exit string) { delete(s.byExit, exit) }

func (s *Speeds) forgetBefore(old time.Time) {
	maps.DeleteFunc(s.byExit, func(_ string, x *exitSpeed) bool { return x.measured.Before(old) })
}
