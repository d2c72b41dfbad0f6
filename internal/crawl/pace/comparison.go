package pace

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// sampleRejections is the least number of rejections that a measurement period needs to be complete.
	sampleRejections = 8
	// sampleTime is the least duration of a measurement period. Together with sampleRejections, it
	// gives the learned rate time to change from one period to the next.
	sampleTime = 2 * time.Second
	// rejectionsBesideUnpaced is how many rejections must have occurred at a learned rate before
	// that period is compared with the time before pacing began. It is small, because each
	// rejection takes long to occur at a low rate.
	rejectionsBesideUnpaced = 4
	// leastUnpacedShare is the lowest share of rejected requests at which the time before pacing is
	// compared with the time under pacing. Fewer rejections cannot have caused the pacing, and may
	// have been measured during a burst that a real rate limit allows.
	leastUnpacedShare = 0.1
	// mostUnpacedShare is the highest share of rejected requests at which the time before pacing is
	// compared with the time under pacing. With a higher share, the few successful pages can be the
	// end of a burst that a real rate limit allows.
	mostUnpacedShare = 0.5
	// clearlyLess is the threshold for a measurement period to count as slower than the period with
	// the best throughput. Both its learned rate and its pages per second must be below this
	// fraction of the best period's.
	clearlyLess = 0.75
	// similar is a threshold for recognizing random rejections. If a slower period still has at least
	// this fraction of the rejections per page of the period with the best throughput, slowing down was
	// useless. Under a real rate limit, a lower rate has far fewer rejections per page.
	similar = 0.4
	// farLess is a stricter threshold than clearlyLess for a measurement period to count as slower
	// than the best one. It applies if the rejections have come in clusters, as they do both under
	// a rate limit and in short outages.
	farLess = 0.6
	// unusualRun is a number of successful pages in a row that random rejections allow only about
	// once in fifty times. Its unit is the mean number of requests from one rejection to the next.
	unusualRun = 4
	// pagesThatConfirm is how many successful pages in a row show that the learned rate avoids the
	// rejections.
	pagesThatConfirm = 40
	// chanceMemory is how long a measured share of random rejections applies, and how long a
	// Comparison keeps its measurements if the site's rate limit is not hit again.
	chanceMemory = 5 * time.Minute
	// certainty is the natural logarithm of the odds that must be exceeded to conclude that a site
	// rejects more requests than its known random rejections explain.
	certainty = 7
	// moreOften is the hypothesis that exceedsChance tests against random rejections: that there
	// are this many times as many rejections per page as chance would cause.
	moreOften = 2.5
)

// Counts holds how many pages a site has served so far, and how many requests it has rejected in
// one particular way.
type Counts struct {
	Pages      int
	Rejections int
}

// Verdict says what has caused some rejections.
type Verdict uint8

// These are the possible verdicts on a site's rejections.
const (
	// MayBeLimit means that the rejections may come from a rate limit, and should lower the rate.
	MayBeLimit Verdict = iota
	// ShownToBeChance means that the rejections are random, because lower rates have only brought
	// fewer pages. The learned rate must be dropped.
	ShownToBeChance
	// WithinChance means that there have been no more rejections than the site is known to send at
	// any rate.
	WithinChance
)

// Incident is a group of rejections that look like a rate limit. It is recorded once the site works
// again.
type Incident struct {
	// Counts has the pages that the site had served before this group of rejections began, and all
	// its rejections so far.
	Counts
	// Rate is the learned rate, in requests per second, that was in effect when the incident's
	// first rejected request was sent. It is 0 if there was no learned rate.
	Rate float64
	// Began is when the first rejected request was sent.
	Began time.Time
	// Closed is how long the site rejected requests before it worked again.
	Closed time.Duration
}

// Comparison tells a rate limit from random rejections, by comparing the pages per second that
// different rates achieve. A gateway keeps one Comparison for each kind of rejection, because only
// the gateway sees the responses. The zero value has seen no limit.
type Comparison struct {
	// counts holds the totals of pages and rejections at the last incident (group of rejections).
	counts Counts
	// began is when the last incident (a group of rejections) began.
	began time.Time
	// ends is when the Comparison discards its measurements and starts afresh. Each incident (a
	// group of rejections) at a learned rate postpones it.
	ends time.Time
	// wasPaced says that the site has rejected requests while they were paced at a learned rate.
	wasPaced bool
	// unpaced sums up the pages, rejections and time before pacing began. It covers the intervals
	// between the incidents (groups of rejections) before the first incident at a learned rate.
	unpaced sample
	// current sums up the pages, rejections and time of the measurement period that is under way.
	current sample
	// best is the measurement period with the most pages per second so far.
	best sample
	// chance is the measured share of requests that the site rejects at random, whatever the rate.
	// It applies until chanceEnds.
	chance     float64
	chanceEnds time.Time
	// excess is the logarithm of the odds that the site now rejects more requests than its measured
	// share of random rejections.
	excess    float64
	confirmed bool
}

// sample sums up the pages, rejections and time of a measurement period, which consists of some
// intervals from one incident (group of rejections) to the next.
type sample struct {
	pages      float64
	rejections float64
	seconds    float64
	// longestRun is the largest number of pages that the site served between two groups of
	// rejections in this sample.
	longestRun float64
	// gaps is the sum of 1/rate, in seconds, over the incidents (groups of rejections) that
	// occurred at a learned rate. It is used to compute the mean learned rate.
	gaps float64
	// paced counts the incidents (groups of rejections) that occurred while requests were paced at
	// a learned rate.
	paced float64
}

func (s sample) plus(other sample) sample {
	return sample{
		pages: s.pages + other.pages, rejections: s.rejections + other.rejections, seconds: s.seconds + other.seconds,
		longestRun: max(s.longestRun, other.longestRun), gaps: s.gaps + other.gaps, paced: s.paced + other.paced,
	}
}

func (s sample) pageRate() float64 { return s.pages / s.seconds }

// leastPageRate and mostPageRate return the pages per second minus and plus one standard deviation.
// The margin is needed because a sample under a low rate limit has only a few pages.
func (s sample) leastPageRate() float64 { return (s.pages - math.Sqrt(s.pages)) / s.seconds }
func (s sample) mostPageRate() float64  { return (s.pages + math.Sqrt(s.pages)) / s.seconds }

// rate returns the mean of the learned rates that were in effect during the sample. It is infinite
// if the requests were not paced.
func (s sample) rate() float64 {
	if s.paced == 0 {
		return math.Inf(1)
	}
	return s.paced / s.gaps
}

func (s sample) share() float64 { return s.rejections / (s.pages + s.rejections) }

// highestShare returns the share of rejected requests plus one standard deviation, so that a lucky
// sample does not make ordinary random rejections look like a rate limit later.
func (s sample) highestShare() float64 {
	s.rejections += math.Sqrt(s.rejections)
	return s.share()
}

// isSpread reports whether the sample's rejections are spread out like random ones. It is false if
// s has a longer run of successful pages than chance would produce.
func (s sample) isSpread() bool { return s.longestRun*s.share() < unusualRun }

func (s sample) isInVainBeside(best sample) bool {
	less := farLess
	if s.isSpread() {
		less = clearlyLess
	}
	isSlower := s.rate() < less*best.rate() && s.pageRate() < less*best.pageRate()
	return isSlower && s.mostPageRate() < best.leastPageRate() &&
		s.rejections*best.pages >= similar*best.rejections*s.pages
}

// Judge records the incident i, and says whether a rate limit or chance has caused its rejections.
func (c *Comparison) Judge(i Incident, now time.Time) Verdict {
	if i.Began.After(c.ends) {
		*c = Comparison{counts: i.Counts, began: i.Began, ends: i.Began.Add(chanceMemory), wasPaced: i.Rate > 0}
		return MayBeLimit
	}

	if i.Rate > 0 {
		c.ends = policy.Later(c.ends, i.Began.Add(chanceMemory))
		hadCeased := i.Pages-c.counts.Pages >= pagesThatConfirm && !c.expectsChance(now)
		c.confirmed = c.confirmed || hadCeased
	}

	latest := c.advance(i)
	if c.expectsChance(now) && !c.exceedsChance(latest) {
		c.current = sample{}
		return WithinChance
	}

	switch {
	case c.wasPaced:
		c.current = c.current.plus(latest)
	// The interval in which pacing began is counted neither as time under pacing nor as time before it.
	case i.Rate > 0:
		c.wasPaced = true
	default:
		c.unpaced = c.unpaced.plus(latest)
	}

	both, isInVain := c.compare(i.Closed)
	if !isInVain {
		return MayBeLimit
	}

	ends := now.Add(chanceMemory)
	*c = Comparison{counts: c.counts, began: c.began, ends: ends, chance: both.highestShare(), chanceEnds: ends}
	return ShownToBeChance
}

// compare reports whether slowing down was useless, judging by the current sample of pages and
// rejections and a sample from a faster period. It also returns the sum of the two samples. If the
// current sample is complete, it begins the next one. closed is how long the site rejected requests
// the last time.
func (c *Comparison) compare(closed time.Duration) (both sample, isInVain bool) {
	s := c.current
	// A sample of pages and rejections must cover whole windows of a rate limit. A sample that
	// consists only of the time in which the site rejected requests says nothing about the rate.
	shortest := max(sampleTime, 2*closed).Seconds()
	if s.paced == 0 || s.seconds < shortest {
		return sample{}, false
	}

	// Compare with the time before pacing too. Pacing can cost most of the throughput at once, and
	// all paced samples are then too slow to show that loss.
	unpacedShare := c.unpaced.share()
	unpacedCounts := c.unpaced.seconds >= shortest &&
		unpacedShare >= leastUnpacedShare && unpacedShare <= mostUnpacedShare
	if unpacedCounts && s.rejections >= rejectionsBesideUnpaced && s.isInVainBeside(c.unpaced) {
		return s.plus(c.unpaced), true
	}
	if s.rejections < sampleRejections {
		return sample{}, false
	}

	c.current = sample{}
	if c.best.pages == 0 || s.leastPageRate() > c.best.leastPageRate() {
		c.best = s
	}
	return s.plus(c.best), s.isInVainBeside(c.best)
}

// advance records the incident (group of rejections) i, and returns the pages, rejections and time
// from the beginning of the previous incident to the beginning of i. The site's rate limit is
// exhausted at both ends of that interval, so its pages include no credit that was saved up during
// an earlier pause. The incidents of several exits can end in any order.
func (c *Comparison) advance(i Incident) sample {
	next := Counts{Pages: max(i.Pages, c.counts.Pages), Rejections: i.Rejections}
	began := policy.Later(i.Began, c.began)
	pages := float64(next.Pages - c.counts.Pages)
	latest := sample{
		pages:      pages,
		longestRun: pages,
		rejections: float64(next.Rejections - c.counts.Rejections),
		seconds:    began.Sub(c.began).Seconds(),
	}
	if i.Rate > 0 {
		latest.gaps = 1 / i.Rate
		latest.paced = 1
	}

	c.counts = next
	c.began = began
	return latest
}

// exceedsChance reports whether the rejections have become clearly more frequent than the site's
// known random rejections. It uses a CUSUM test, because the share of rejections in a short sample
// is often far too high.
func (c *Comparison) exceedsChance(latest sample) bool {
	perPage := -math.Log(1 + (moreOften-1)*c.chance)
	perRejection := math.Log(moreOften) + perPage
	c.excess = max(c.excess+latest.rejections*perRejection+latest.pages*perPage, 0)
	return c.excess > certainty
}

// expectsChance reports whether the site is known to reject some requests at any rate.
func (c *Comparison) expectsChance(now time.Time) bool { return now.Before(c.chanceEnds) }

// Confirms reports whether the rejections are confirmed to be a rate limit, because they returned
// after a lower rate had worked. The rejections of an overloaded site also stop, but they do not
// return when the rate rises.
func (c *Comparison) Confirms() bool { return c.confirmed }
