package pace

import "time"

const (
	// A sample has at least so many rejections and lasts at least this long, so that the rate has had time to change.
	sampleRejections, sampleTime = 8, 2 * time.Second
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
	// certainty sets how rarely chance is taken for a limit again, which is about once in e to the power of twice as many tries.
	// Rare rejections come in bursts more often than their variance suggests, so fewer than leastExcess never count.
	certainty, leastExcess = 8, 6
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
	// Counts are those so far.
	Counts
	// Rate is the learned rate at which the first rejected request was sent, or 0.
	Rate float64
	// Closed is how long it was until the site worked again.
	Closed time.Duration
}

// Comparison judges a rate by the pages that it brings. A gateway keeps one for each kind of rejection, because only the gateway
// sees the responses. The zero value has seen no limit.
type Comparison struct {
	// counts are those of the last incident, which was judged at judged.
	counts Counts
	judged time.Time
	// current is the sample that is being taken, and best the one with the most pages a second.
	current, best sample
	// chance is the measured share of rejections that no rate avoids. It applies until chanceEnds.
	chance     float64
	chanceEnds time.Time
	// excess sums up the rejections beyond that share.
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

func (s sample) rate() float64 { return s.paced / s.gaps }

func (s sample) share() float64 { return s.rejections / (s.pages + s.rejections) }

// isSpread is false if s has a longer run of pages than chance would leave.
func (s sample) isSpread() bool { return s.longestRun*s.share() < unusualRun }

func (s sample) isInVainBeside(best sample) bool {
	less := farLess
	if s.isSpread() {
		less = clearlyLess
	}
	isSlower := s.rate() < less*best.rate() && s.pageRate() < less*best.pageRate()
	return isSlower && s.rejections*best.pages >= similar*best.rejections*s.pages
}

// Judge says what has caused i.
func (c *Comparison) Judge(i Incident, now time.Time) Verdict {
	if now.Sub(c.judged) > chanceMemory+i.Closed {
		*c = Comparison{counts: i.Counts, judged: now}
		return MayBeLimit
	}
	c.confirmed = c.Confirms(i.Counts, now)
	latest := c.advance(i, now)
	if c.ExpectsChance(now) && !c.exceedsChance(latest) {
		c.current = sample{}
		return WithinChance
	}
	c.current = c.current.plus(latest)
	// A sample must cover whole windows of a limit. One that consists of a closure says nothing about the rate.
	if c.current.paced == 0 || c.current.rejections < sampleRejections || c.current.seconds < max(sampleTime, 2*i.Closed).Seconds() {
		return MayBeLimit
	}
	s := c.current
	c.current = sample{}
	if c.best.pages == 0 || s.pageRate() > c.best.pageRate() {
		c.best = s
	}
	if !s.isInVainBeside(c.best) {
		return MayBeLimit
	}
	*c = Comparison{counts: i.Counts, judged: now, chance: s.plus(c.best).share(), chanceEnds: now.Add(chanceMemory)}
	return ShownToBeChance
}

// advance returns the time from the last incident until i.
func (c *Comparison) advance(i Incident, now time.Time) sample {
	pages := float64(i.Pages - c.counts.Pages)
	latest := sample{pages: pages, longestRun: pages, rejections: float64(i.Rejections - c.counts.Rejections), seconds: now.Sub(c.judged).Seconds()}
	if i.Rate > 0 {
		latest.gaps = 1 / i.Rate
		latest.paced = 1
	}
	c.counts = i.Counts
	c.judged = now
	return latest
}

// exceedsChance reports whether the rejections have become clearly more than chance. It is a CUSUM test, because the share in a short
// sample is often far too high.
func (c *Comparison) exceedsChance(latest sample) bool {
	margin, variance := c.chance/4+0.1, c.chance*(1-c.chance)
	c.excess = max(c.excess+latest.rejections-(c.chance+margin)*(latest.pages+latest.rejections), 0)
	return c.excess > max(certainty*variance/margin, leastExcess)
}

// ExpectsChance reports whether the site is known to reject some requests at any rate.
func (c *Comparison) ExpectsChance(now time.Time) bool { return now.Before(c.chanceEnds) }

// Confirms reports whether the rejections have once ceased after a limit, as they would not under chance.
func (c *Comparison) Confirms(counts Counts, now time.Time) bool {
	hasCeased := !c.judged.IsZero() && counts.Pages-c.counts.Pages >= pagesThatConfirm
	return c.confirmed || hasCeased && !c.ExpectsChance(now)
}
