package pace

import (
	"cmp"
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// The figures were tuned with the simulations in this package and with make bench-worlds.
const (
	// After a limit, the rate is this part of what it was: usually, while searching, and if the last limit was only a few windows ago.
	backOff, backOffSearching, backOffRepeated = 0.92, 0.87, 0.7
	backOffAgain, steepestFall                 = 0.5, 0.2
	repeatedWithin                             = 2
	// A steady rate rises by creep per window, and ever faster, so that it has doubled after doublingWindows. Any other grows by searchGrowth.
	creep, doublingWindows, searchGrowth = 0.002, 40, 1.12

	minRate, maxRate     = 1.0 / 3600, 10_000
	minWindow, maxWindow = time.Second, time.Minute
	// longWindow is the shortest closure that shows a window, because a few short pauses add up to nearly as much. It also bounds the window
	// of the first estimate, which is far too low if the site asks for longer pauses than it needs.
	longWindow = 3 * time.Second
	// quietTime is how long after the last limit a rate is forgotten, unless that is less than quietWindows.
	quietTime, quietWindows = 10 * time.Minute, 60
)

// phase says how an estimate grows, and what a further limit does to it.
//
//	guessed ── a later limit ──> steady ── a limit soon after the last ──> searching ── a limit, or its ceiling ──> steady
//	steady or searching ── lower rates do not help ──> noisy ── more rejections than chance explains ──> steady
type phase uint8

const (
	// guessed is for the first estimate, which the other limits of the first incident refine. searching follows a steep fall.
	guessed phase = iota
	searching
	steady
	// noisy ignores the share of rejections that is chance.
	noisy
)

// estimate is the rate that a site accepts from one exit. It falls with each incident, which is a number of limits with one cause, and rises
// while requests wait and none is limited. It is also right for a limit on all exits together, as long as their number does not change quickly.
type estimate struct {
	phase phase
	// base is the rate after the last incident, in requests per second. It applied to so many exits.
	base  float64
	exits int
	// window is about how long the site takes to notice too high a rate.
	window time.Duration
	// strained is for how long requests have waited since that incident. ceiling is where a search ends, or 0.
	strained time.Duration
	ceiling  float64
	// limitedAt is the time of the last limit. One after incidentEnds shows that the lowered rate is still too high.
	limitedAt, incidentEnds time.Time
	// first sums up the time before the first limits, and cycles the last few times from one limit to the next, which have no burst in them.
	first, cycles measurement
	// gateways counts those that have shared the requests before the first limits. first has the part of one.
	gateways int

	reach  reach
	payoff payoff
	scaling
}

// measurement is what a site has accepted from one exit, summed up over so many limits. closed sums up their closures.
type measurement struct {
	accepted, seconds, closed, limits float64
}

// enoughCycles is how many cycles of single exits show a rate, because one can be cut short by chance.
const enoughCycles = 3

// rate returns 0 for a nil estimate.
func (e *estimate) rate() float64 {
	if e == nil {
		return 0
	}
	windows := e.windows(e.strained)
	growth := math.Pow(searchGrowth, windows)
	if e.phase == steady {
		progress := windows / doublingWindows
		growth = 1 + creep*windows + progress*progress*progress
	}
	return min(max(e.base*growth, minRate), maxRate)
}

// windows converts d. A window has at least one request.
func (e *estimate) windows(d time.Duration) float64 {
	window := max(e.window, minWindow)
	if e.phase == guessed {
		window = min(window, longWindow)
	}
	return d.Seconds() / max(window.Seconds(), 1/(e.base*float64(max(e.exits, 1))))
}

// strain notes that requests have waited for their turn during d.
func (e *estimate) strain(d time.Duration, now time.Time) {
	if now.After(e.incidentEnds) {
		e.strained += d
	}
	if e.phase == searching && e.ceiling > 0 && e.rate() >= e.ceiling {
		e.restart(steady, max(e.ceiling, e.base))
	}
}

func (e *estimate) restart(p phase, base float64) {
	e.phase = p
	e.base = max(base, minRate)
	e.strained = 0
}

func (e *estimate) stale(now time.Time) bool {
	return e != nil && now.Sub(e.limitedAt) > quietTime && e.windows(now.Sub(e.limitedAt)) > quietWindows
}

// limit takes one that a gateway has met, while so many gateways and exits were in use.
func (e *estimate) limit(l gatewayapi.Limit, gateways, exits int, now time.Time) {
	e.limitedAt = now
	e.payoff.rejected += max(l.Rejected, 1)
	if e.reach.all {
		e.exits = exits
	}
	m := measure(l, gateways)
	e.addCycle(l, m)
	_, tooFast := e.cycleRate(backOffAgain * e.rate())
	switch {
	case l.Punished: // the rate must stay below the limit for long, because each search would cost exits
		e.window = maxWindow
		e.incidentEnds = now.Add(Far)
		e.restart(steady, min(cmp.Or(e.base, maxRate), backOffSearching*m.accepted/m.seconds))
	case e.incidentEnds.IsZero():
		e.incidentEnds = now.Add(Far + presence)
	case l.Unpaced:
	case l.Isolated && e.phase < steady && e.ceiling == 0: // chance must not end the search for the limit
	case e.phase == noisy && !e.payoff.exceedsChance():
	case tooFast, now.Add(-l.Age.Duration()).After(e.incidentEnds):
		before := e.phase
		e.lower(l, m, now)
		e.incidentEnds = now.Add(Far + max(e.window, minWindow))
		if before != noisy && e.phase != noisy { // a rate that ignores rejections is no measurement
			e.compare(exits, e.base*float64(exits))
		}
	}
	if e.phase == guessed {
		e.guess(l, gateways)
	}
}

// measure returns what the site has accepted before l. Each gateway has seen only its own part of the requests.
func measure(l gatewayapi.Limit, gateways int) measurement {
	closed := l.Pause.Duration()
	if !l.Announced { // the site has reopened between the last rejection and the first success
		closed = (closed + cmp.Or(l.Closed, l.Age).Duration()) / 2
	}
	accepted := float64(l.Accepted*gateways) / float64(max(l.Exits, 1))
	return measurement{accepted: accepted, seconds: (l.Span.Duration() + closed).Seconds(), closed: closed.Seconds(), limits: 1}
}

// guess refines the first estimate. Its window is the mean closure, because single exits can be unlucky for long.
// A gateway asks for turns only once it has met the limit, so the later gateways also had their part in the earlier measurements.
func (e *estimate) guess(l gatewayapi.Limit, gateways int) {
	f := &e.first
	if m := measure(l, 1); !l.Isolated {
		*f = measurement{f.accepted + m.accepted, f.seconds + m.seconds, f.closed + m.closed, f.limits + 1}
	}
	e.gateways = max(e.gateways, gateways)
	e.base = max(backOffSearching*float64(e.gateways)*f.accepted/f.seconds, minRate)
	e.window = min(time.Duration(f.closed/f.limits*float64(time.Second)), maxWindow)
	if e.window < longWindow {
		e.window = minWindow
	}
}

// addCycle keeps the sum of the last few cycles. One of all exits together is enough by itself.
func (e *estimate) addCycle(l gatewayapi.Limit, m measurement) {
	switch c := &e.cycles; {
	case l.Cycle <= 0 || l.Isolated:
	case l.Exits > 0:
		*c = measurement{accepted: m.accepted, seconds: l.Cycle.Duration().Seconds(), limits: enoughCycles}
	default:
		kept := min((enoughCycles-1)/max(c.limits, 1), 1)
		*c = measurement{accepted: kept*c.accepted + m.accepted, seconds: kept*c.seconds + l.Cycle.Duration().Seconds(), limits: min(c.limits+1, enoughCycles)}
	}
}

// cycleRate returns the rate in the last cycles, and whether that is known to be below bound.
func (e *estimate) cycleRate(bound float64) (rate float64, isBelow bool) {
	c := e.cycles
	return c.accepted / c.seconds, c.limits == enoughCycles && c.accepted < bound*c.seconds
}

// sustained returns the rate in m if that covers a whole long window, or else 0. The estimate need not fall far below a rate that the site
// has just accepted for so long, and with a long window it would take minutes to recover.
func (e *estimate) sustained(m measurement) float64 {
	if e.window < longWindow || m.seconds < e.window.Seconds() {
		return 0
	}
	return m.accepted / m.seconds
}

// lower follows the first limit of an incident.
func (e *estimate) lower(l gatewayapi.Limit, m measurement, now time.Time) {
	e.strained = max(e.strained-l.Age.Duration(), 0)
	limited, windows := e.rate(), e.windows(e.strained)
	next, factor := searching, backOffSearching
	switch {
	case e.phase != steady && windows >= repeatedWithin:
		next = steady
	case e.phase != steady && (windows >= 1 || l.Isolated):
	case e.phase == searching: // the last steep fall was not enough
		factor = backOffAgain
	case windows < repeatedWithin && !l.Isolated:
		factor = backOffRepeated
	default:
		next, factor = steady, backOff
	}
	base := max(factor*limited, backOffSearching*min(e.sustained(m), limited))
	if accepted, tooFast := e.cycleRate(backOffRepeated * base); tooFast { // as after a large burst
		next, base = searching, max(accepted, steepestFall*limited)
		e.cycles = measurement{}
	}
	// Until the rate has once grown into the limit, the rejections may be left over from before the site was paced.
	if e.phase == steady || e.ceiling > 0 || windows >= repeatedWithin {
		e.ceiling = backOffSearching * limited
	}
	if now.After(e.incidentEnds) && e.payoff.isChance(limited, now) { // otherwise the last rate has had no time to help
		next, base = noisy, e.payoff.top
	}
	e.restart(next, base)
}

// scaling finds out whether more exits raise the rate of all exits together. Only the operator sees that rate, and it decides whether a pool grows.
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

// maxLimitedExits bounds the exits that a rate applies to by name. Beyond that, it applies to all.
const maxLimitedExits = 256

// reach says which exits a learned rate applies to. A conclusion reaches only as far as its evidence, which the gateways weigh.
type reach struct {
	all bool
	// limited has the exits and rotating vendors that have met the limit.
	limited map[string]bool
}

// add takes gatewayapi.Limit.Exit.
func (r *reach) add(exit string) {
	switch {
	case r.all, exit == "", len(r.limited) == maxLimitedExits:
		*r = reach{all: true}
	case r.limited == nil:
		r.limited = map[string]bool{exit: true}
	default:
		r.limited[exit] = true
	}
}

// covers reports whether the rate applies to that exit. vendor is as in gatewayapi.Line.
func (r *reach) covers(exit, vendor string) bool {
	return r.all || r.limited[exit] || r.limited[vendor]
}
