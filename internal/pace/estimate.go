package pace

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// The figures were tuned with the simulations in this package.
const (
	// After a limit, the rate is this part of what it was: usually, while searching, and if the last limit was only a few windows ago.
	backOff, backOffSearching, backOffRepeated = 0.92, 0.87, 0.7
	backOffAgain, steepestFall                 = 0.5, 0.2
	repeatedWithin                             = 2
	// searchGrowth is the growth per window after a guess, which is the first estimate or a steep fall.
	// It is up to fastestGrowth if the site has accepted so few requests that one more is a larger step.
	searchGrowth, fastestGrowth = 1.12, 1.5
	// longWindow is from which window on that is worth the risk.
	longWindow = 3 * time.Second
	// A limit that rejects only isolated requests would have stopped that at this part of the rate.
	noiseBelow = 0.3
	// Otherwise the rate rises by creep per window, and ever faster, so that it has doubled after doublingWindows.
	creep, doublingWindows = 0.002, 60

	minRate, maxRate     = 1.0 / 3600, 10_000
	minWindow, maxWindow = time.Second, time.Minute
	// quietTime is how long after the last limit a rate is forgotten, unless that is less than quietWindows.
	quietTime, quietWindows = 10 * time.Minute, 60
)

// estimate is the rate that a site accepts from one exit. It falls with each incident, which is a number of limits with one cause, and rises
// while requests wait and none is limited. It is also right for a limit on all exits together, as long as their number does not change quickly.
type estimate struct {
	// base is the rate after the last incident, in requests per second.
	base float64
	// window is about how long the site takes to notice too high a rate.
	window time.Duration
	// strained is for how long requests have waited since that incident.
	strained time.Duration
	// searchUpTo is where the fast growth after a guess ends, or 0 without a search.
	searchUpTo float64
	// limitedAt is the time of the last limit. One after incidentEnds shows that the lowered rate is still too high.
	limitedAt, incidentEnds time.Time
	// first is nil once the first incident is over.
	first *measurement
	// step is the growth per window of the search, if that is above searchGrowth.
	step float64
	// isolatedAt is the highest rate that has met an isolated rejection since the last other limit. noisy says that a lower rate has
	// not ended them, so that they are random failures.
	isolatedAt float64
	noisy      bool
	scaling
}

// measurement sums up what a site accepted before its first limits.
type measurement struct {
	accepted, limits int
	span             time.Duration
	gateways         []string
}

func newEstimate() *estimate { return &estimate{first: &measurement{}, searchUpTo: maxRate} }

// rate returns 0 for a nil estimate.
func (e *estimate) rate() float64 {
	if e == nil {
		return 0
	}
	windows := e.windows(e.strained)
	progress := windows / doublingWindows
	growth := 1 + creep*windows + progress*progress*progress
	if e.searchUpTo > 0 {
		growth = math.Pow(max(e.step, searchGrowth), windows)
	}
	return min(max(e.base*growth, minRate), maxRate)
}

// windows converts d. A window has at least one request.
func (e *estimate) windows(d time.Duration) float64 {
	return d.Seconds() / max(e.window.Seconds(), 1/e.base)
}

// strain notes that requests have waited for their turn during d.
func (e *estimate) strain(d time.Duration, now time.Time) {
	if now.After(e.incidentEnds) {
		e.strained += d
	}
	if e.searchUpTo > 0 && e.rate() >= e.searchUpTo {
		e.base = e.searchUpTo
		e.searchUpTo = 0
		e.strained = 0
	}
}

func (e *estimate) stale(now time.Time) bool {
	quiet := now.Sub(e.limitedAt)
	return quiet > quietTime && e.windows(quiet) > quietWindows
}

// limit takes a limit that gateway has met while so many exits were in use.
func (e *estimate) limit(gateway string, l gatewayapi.Limit, exits int, now time.Time) {
	if e.isNoise(l) {
		return
	}
	// Without Retry-After, pauses double until one is enough, so the site needed more than half of their sum.
	closed := l.Pause.Duration()
	if !l.Announced {
		closed = max(cmp.Or(l.Closed, l.Age).Duration(), closed) / 2
	}
	if l.Announced || e.first != nil {
		e.window = min(max(e.window, closed, minWindow), maxWindow)
	}
	e.limitedAt = now
	switch {
	case e.incidentEnds.IsZero():
		e.incidentEnds = now.Add(Far + min(e.window, presence))
	case now.Add(-l.Age.Duration()).After(e.incidentEnds):
		e.lower(l)
		e.incidentEnds = now.Add(Far + e.window)
		e.compare(exits, e.base*float64(exits))
	}
	if m := e.first; m != nil {
		m.accepted += l.Accepted
		m.limits++
		m.span += l.Span.Duration() + closed
		if !slices.Contains(m.gateways, gateway) {
			m.gateways = append(m.gateways, gateway)
		}
		// Each gateway has seen only its own part of an exit's requests.
		e.base = max(backOffSearching*float64(m.accepted*len(m.gateways))/m.span.Seconds(), minRate)
		if e.window >= longWindow {
			e.step = min(1+float64(m.limits)/float64(m.accepted*len(m.gateways)), fastestGrowth)
		}
	}
}

// isNoise reports whether l is a random failure that has the sign of the site's limit.
func (e *estimate) isNoise(l gatewayapi.Limit) bool {
	switch rate := e.rate(); {
	case !l.Isolated:
		e.isolatedAt = 0
		return false
	case e.noisy:
	case rate < noiseBelow*e.isolatedAt:
		e.noisy = true
		e.base = e.isolatedAt
		e.strained = 0
		e.searchUpTo = maxRate
	case !e.incidentEnds.IsZero():
		e.isolatedAt = max(e.isolatedAt, rate)
	}
	return e.noisy
}

// lower follows the first limit of an incident.
func (e *estimate) lower(l gatewayapi.Limit) {
	e.strained = max(e.strained-l.Age.Duration(), 0)
	limited := e.rate()
	searching := e.searchUpTo > 0
	e.searchUpTo = 0
	switch windows := e.windows(e.strained); {
	case searching && windows >= 1:
		e.base = min(backOffSearching, 1/max(e.step, 1)) * limited
	case searching && e.first == nil: // the last steep fall was not enough
		e.base = backOffAgain * limited
		e.searchUpTo = backOffSearching * limited
	case windows < repeatedWithin:
		e.base = backOffRepeated * limited
		e.searchUpTo = backOffSearching * limited
	default:
		e.base = backOff * limited
	}
	// What the site has accepted between two rejections shows a rate that is far too high, as it is after a large burst.
	if l.Cycle > 0 && !l.Isolated && l.Pause.Duration() < longWindow {
		if accepted := float64(l.Accepted) / l.Cycle.Duration().Seconds(); accepted < backOffAgain*e.base {
			e.base = max(accepted, steepestFall*limited)
			e.searchUpTo = backOffSearching * limited
		}
	}
	e.base = max(e.base, minRate)
	e.strained = 0
	e.first = nil
	e.step = 0
	if e.noisy { // they also come in clusters, so slow growth would never make up for the falls
		e.searchUpTo = maxRate
	}
}

// scaling finds out whether more exits raise the rate of all together.
type scaling struct {
	// exits and total are from the incidents before the exits had grown by half.
	exits int
	total float64
	// notPerAddress says that the further exits have not helped.
	notPerAddress bool
}

// compare takes the exits and their joint rate after an incident.
func (s *scaling) compare(exits int, total float64) {
	switch {
	case s.exits == 0:
		*s = scaling{exits: exits, total: total}
	case 2*exits < 3*s.exits:
		s.total = max(s.total, total)
	case total < 1.1*s.total:
		s.notPerAddress = true
	case s.notPerAddress && total > 1.4*s.total:
		*s = scaling{exits: exits, total: total}
	}
}
