package pace

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// sampleRejections is the least number of rejections in a complete sample.
	sampleRejections = 8
	// sampleTime is the least duration of a sample. Together with sampleRejections, it gives the
	// rate time to change.
	sampleTime = 2 * time.Second
	// rejectionsBesideUnpaced is how many rejections a sample needs to be compared with the time
	// before pacing began. It is small, because each rejection takes long to occur at a low rate.
	rejectionsBesideUnpaced = 4
	// leastUnpacedShare is the lowest share of rejected requests at which the time before pacing is
	// used for a comparison. A lower share has not caused the pacing, and may have been measured
	// during a burst that a real rate limit allows.
	leastUnpacedShare = 0.1
	// mostUnpacedShare is the highest share of rejected requests at which the time before pacing is
	// used for a comparison. With a higher share, the few successful pages can be the end of a
	// burst that a real rate limit allows.
	mostUnpacedShare = 0.5
	// clearlyLess is the fraction of the best sample's rate and pages per second below which a
	// sample counts as slower.
	clearlyLess = 0.75
	// similar is the fraction of the best sample's rejections per page from which a slower sample
	// shows that slowing down was useless. Under a real rate limit, a lower rate has far fewer
	// rejections per page.
	similar = 0.4
	// farLess replaces the threshold clearlyLess if the rejections have come in clusters, as they
	// do both under a rate limit and in short outages.
	farLess = 0.6
	// unusualRun is the length of a run of successful pages that random rejections produce only
	// about once in fifty times. Its unit is the mean distance between two rejections.
	unusualRun = 4
	// pagesThatConfirm is how many successful pages in a row show that the learned rate avoids the
	// rejections.
	pagesThatConfirm = 40
	// chanceMemory is how long a measured share of random rejections applies, and how long samples
	// are kept if no further limit is met.
	chanceMemory = 5 * time.Minute
	// certainty is the natural logarithm of the odds above which the rejections count as more than
	// random.
	certainty = 7
	// moreOften is the alternative that those odds test: that there are moreOften times as many
	// rejections per page as chance would cause.
	moreOften = 2.5
)

// Counts are the pages that a site has served so far, and its rejections of one kind.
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
	// Counts has the pages before the incident began, and all rejections so far.
	Counts
	// Rate is the learned rate at which the first rejected request was sent, or 0.
	Rate float64
	// Began is when the first rejected request was sent.
	Began time.Time
	// Closed is how long it took until the site worked again.
	Closed time.Duration
}

// Comparison tells a rate limit from random rejections, by comparing the pages per second that
// different rates achieve. A gateway keeps one Comparison for each kind of rejection, because only
// the gateway sees the responses. The zero value has seen no limit.
type Comparison struct {
	// counts holds the totals of pages and rejections at the last incident.
	counts Counts
	// began is when the last incident began.
	began time.Time
	// ends is when the comparison expires and starts afresh. Each incident at a learned rate
	// postpones it.
	ends time.Time
	// wasPaced says that an incident has occurred at a learned rate.
	wasPaced bool
	// unpaced sums up the intervals between the incidents that came before the first incident at a
	// learned rate.
	unpaced sample
	// current is the sample that is being taken.
	current sample
	// best is the sample with the most pages per second.
	best sample
	// chance is the measured share of requests that the site rejects at random, whatever the rate.
	// It applies until chanceEnds.
	chance     float64
	chanceEnds time.Time
	// excess is the logarithm of the odds that the share of rejections is now higher than the
	// random share in chance.
	excess    float64
	confirmed bool
}

// sample sums up the pages, rejections and time of some intervals between incidents.
type sample struct {
	pages      float64
	rejections float64
	seconds    float64
	// longestRun is the largest number of pages between two incidents of the sample.
	longestRun float64
	// gaps sums up, over the incidents that occurred at a learned rate, the time between two
	// requests at that rate.
	gaps float64
	// paced counts the incidents that occurred at a learned rate.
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

// rate returns the mean learned rate, which is infinite without pacing.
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
	// The interval in which pacing began belongs to neither the paced nor the unpaced sample.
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

// compare reports whether the current sample shows that slowing down was useless in comparison with
// a faster sample, and returns the sum of the two samples. If the current sample is complete, it
// begins the next one. closed is how long the last incident lasted.
func (c *Comparison) compare(closed time.Duration) (both sample, isInVain bool) {
	s := c.current
	// A sample must cover whole windows of a rate limit. A sample that consists only of the time in
	// which the site rejected requests says nothing about the rate.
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

// advance records the incident i, and returns a sample of the interval from the beginning of the
// previous incident to the beginning of i. The site's allowance is used up at both ends of that
// interval, so its pages include no allowance that was saved up during an earlier pause. The
// incidents of several exits can end in any order.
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

// Confirms reports whether a rate limit is confirmed, because it was met again after a lower rate
// had worked. The rejections of an overloaded site also stop, but they do not return when the rate
// rises.
func (c *Comparison) Confirms() bool { return c.confirmed }
