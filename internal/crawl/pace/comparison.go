package pace

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// A sample has at least so many rejections and lasts at least this long, so that the rate has had time to change.
	sampleRejections, sampleTime = 8, 2 * time.Second
	// rejectionsBesideUnpaced are enough for a comparison with the time before the pacing, because each of them takes long at a low rate.
	rejectionsBesideUnpaced = 4
	// leastUnpacedShare is the share of rejections from which on that time counts. Fewer have not caused the pacing, and
	// may have come during a burst that a true limit allows.
	leastUnpacedShare = 0.1
	// mostUnpacedShare is the share up to which that time counts. Beyond it, its few pages can be the last ones of such a burst.
	mostUnpacedShare = 0.5
	// A sample is in vain if both its rate and its pages a second are below clearlyLess of the best sample's, although its rejections per
	// page are at least similar to those. Under a limit, a lower rate has far fewer.
	clearlyLess, similar = 0.75, 0.4
	// farLess takes the place of clearlyLess if the rejections have come in clusters, as they do both under a limit and in short outages.
	farLess = 0.6
	// unusualRun is a run of pages, in units of the mean distance between rejections, that chance leaves about once in fifty.
	unusualRun = 4
	// pagesThatConfirm is how many pages in a row show that the rate avoids the rejections.
	pagesThatConfirm = 40
	// chanceMemory is how long a measured share of chance applies, and how long samples are kept without a further limit.
	chanceMemory = 5 * time.Minute
	// The rejections exceed chance once it is e to the power of certainty times as likely that there are moreOften as many for each page.
	certainty, moreOften = 7, 2.5
)

// Counts are the pages that a site has served so far, and its rejections of one kind.
type Counts struct{ Pages, Rejections int }

// Verdict says what has caused some rejections.
type Verdict uint8

// The verdicts.
const (
	// MayBeLimit means that the rejections should lower the rate.
	MayBeLimit Verdict = iota
	// ShownToBeChance means that lower rates have only brought fewer pages, so that the learned rate must be dropped.
	ShownToBeChance
	// WithinChance means that there have been no more rejections than at any other rate.
	WithinChance
)

// Incident is a number of rejections that look like a limit, once the site works again.
type Incident struct {
	// Counts has the pages before the incident began, and all rejections so far.
	Counts
	// Rate is the learned rate at which the first rejected request was sent, or 0.
	Rate float64
	// Began is when that request was sent, and Closed how long it was until the site worked again.
	Began  time.Time
	Closed time.Duration
}

// Comparison judges a rate by the pages that it brings. A gateway keeps one for each kind of rejection, because only the gateway
// sees the responses. The zero value has seen no limit.
type Comparison struct {
	// counts are those of the last incident, which began at began.
	counts Counts
	began  time.Time
	// ends is when the comparison begins again. Each incident at a learned rate puts that off.
	ends time.Time
	// wasPaced says that an incident has come at a learned rate. unpaced sums up the times between the incidents before that one.
	wasPaced bool
	unpaced  sample
	// current is the sample that is being taken, and best the one with the most pages a second.
	current, best sample
	// chance is the measured share of rejections that no rate avoids. It applies until chanceEnds.
	chance     float64
	chanceEnds time.Time
	// excess is the logarithm of the odds that there are more rejections than that share.
	excess    float64
	confirmed bool
}

// sample sums up the times between some incidents.
type sample struct {
	pages, rejections, seconds float64
	// longestRun has the most pages between two incidents.
	longestRun float64
	// gaps sums up the learned times between two requests at those of the incidents that were paced.
	gaps, paced float64
}

func (s sample) plus(other sample) sample {
	return sample{
		pages: s.pages + other.pages, rejections: s.rejections + other.rejections, seconds: s.seconds + other.seconds,
		longestRun: max(s.longestRun, other.longestRun), gaps: s.gaps + other.gaps, paced: s.paced + other.paced,
	}
}

func (s sample) pageRate() float64 { return s.pages / s.seconds }

// leastPageRate and mostPageRate allow for one standard deviation, because a sample under a slow limit has only a few pages.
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

// highestShare allows for one standard deviation, so that a lucky sample does not make ordinary chance look like a limit later.
func (s sample) highestShare() float64 {
	s.rejections += math.Sqrt(s.rejections)
	return s.share()
}

// isSpread is false if s has a longer run of pages than chance would leave.
func (s sample) isSpread() bool { return s.longestRun*s.share() < unusualRun }

func (s sample) isInVainBeside(best sample) bool {
	less := farLess
	if s.isSpread() {
		less = clearlyLess
	}
	isSlower := s.rate() < less*best.rate() && s.pageRate() < less*best.pageRate()
	return isSlower && s.mostPageRate() < best.leastPageRate() && s.rejections*best.pages >= similar*best.rejections*s.pages
}

// Judge says what has caused i.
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
	case i.Rate > 0: // the time in which the pacing began belongs to neither sample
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

// compare reports whether the current sample is in vain beside a faster one, and returns the sum of the two. It begins
// the next sample if the current one is complete. closed is how long the last incident has lasted.
func (c *Comparison) compare(closed time.Duration) (both sample, isInVain bool) {
	s := c.current
	// A sample must cover whole windows of a limit. One that consists of a closure says nothing about the rate.
	shortest := max(sampleTime, 2*closed).Seconds()
	if s.paced == 0 || s.seconds < shortest {
		return sample{}, false
	}
	// Pacing can cost most of the pages at once, and all paced samples are then too slow to show the loss.
	unpacedShare := c.unpaced.share()
	unpacedCounts := c.unpaced.seconds >= shortest && unpacedShare >= leastUnpacedShare && unpacedShare <= mostUnpacedShare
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

// advance returns the time from the beginning of the last incident until that of i. A limit is used up at both ends of that time, so
// its pages include none that were saved up during an earlier pause. The incidents of several exits can end in any order.
func (c *Comparison) advance(i Incident) sample {
	next := Counts{Pages: max(i.Pages, c.counts.Pages), Rejections: i.Rejections}
	began := policy.Later(i.Began, c.began)
	pages := float64(next.Pages - c.counts.Pages)
	latest := sample{pages: pages, longestRun: pages, rejections: float64(next.Rejections - c.counts.Rejections), seconds: began.Sub(c.began).Seconds()}
	if i.Rate > 0 {
		latest.gaps = 1 / i.Rate
		latest.paced = 1
	}
	c.counts = next
	c.began = began
	return latest
}

// exceedsChance reports whether the rejections have become clearly more than chance. It is a CUSUM test, because the share in a short
// sample is often far too high.
func (c *Comparison) exceedsChance(latest sample) bool {
	perPage := -math.Log(1 + (moreOften-1)*c.chance)
	perRejection := math.Log(moreOften) + perPage
	c.excess = max(c.excess+latest.rejections*perRejection+latest.pages*perPage, 0)
	return c.excess > certainty
}

// expectsChance reports whether the site is known to reject some requests at any rate.
func (c *Comparison) expectsChance(now time.Time) bool { return now.Before(c.chanceEnds) }

// Confirms reports whether a limit has been met again after a lower rate had worked. The rejections
// of an overload also cease, but they do not return when the rate rises.
func (c *Comparison) Confirms() bool { return c.confirmed }
