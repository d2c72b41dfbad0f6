package quality

import "math"

// Step is a phase of a try. Proxies fail at a different rate in each step, and a try on a reused
// connection skips the first step.
type Step uint8

// These are the phases of a try, in their order.
const (
	// Connecting lasts until the request can be sent.
	Connecting Step = iota
	// Waiting lasts until the head of the response has arrived.
	Waiting
	// Receiving lasts until the end of the response's body.
	Receiving
	steps
)

// Failure tells users what has gone wrong with a try that got no further than s.
func (s Step) Failure() string {
	return [...]string{Connecting: "no connection", Waiting: "no response", Receiving: "incomplete body"}[s]
}

const (
	// unlikely is the probability below which a series of failures is not put down to chance.
	unlikely = 2e-3
	// veryUnlikely is the probability below which a series of failures of flaky proxies is not put
	// down to chance. It is lower than unlikely, because such proxies have so many failures.
	veryUnlikely = 2e-5
	// leastUsual is the lowest failure rate that is assumed to be usual, so that a single failure
	// always counts as ordinary.
	leastUsual = 0.01
	// shareSpan is about how many recent tries are counted in a value of the type share.
	shareSpan = 200
	// historyLength is the number of bits in a history.
	historyLength = 16
)

// assumed has imaginary tries and failures that are added to the observed counts of each group, so
// that new proxies are taken to be as flaky as a poor residential pool.
var assumed = [steps]share{
	Connecting: {failed: 1, all: 10},
	Waiting:    {failed: 0.2, all: 10},
	Receiving:  {failed: 0.5, all: 10},
}

// mostUsual is the highest failure rate of each step that can count as usual, so that the gateway
// does not learn from a site which rejects many requests that this is normal. The bound for Waiting
// is lower, because sites close connections mostly once they have a request.
var mostUsual = [steps]float64{Connecting: 0.2, Waiting: 0.04, Receiving: 0.2}

// share counts the failures among the recent tries.
type share struct {
	failed float64
	all    float64
}

func (s *share) addFailure() {
	s.failed++
	s.addTry()
}

func (s *share) addTry() {
	s.all++
	if s.all > shareSpan {
		s.failed /= 2
		s.all /= 2
	}
}

// history has a bit for each recent try, which is set if it has failed. The lowest bit is the latest.
type history uint16

// standsOut reports whether, for some n, the latest n tries have more failures than chance
// explains. usual is the expected failure rate, and significance is the probability below which
// chance is ruled out.
func (h history) standsOut(usual, significance float64) bool {
	failed := 0
	for tries := 1; tries <= historyLength; tries++ {
		failed += int(h >> (tries - 1) & 1)
		if chanceOfAtLeast(failed, tries, usual) < significance {
			return true
		}
	}
	return false
}

// chanceOfAtLeast returns the probability that k or more of n tries fail, if each does so with the
// probability p.
func chanceOfAtLeast(k, n int, p float64) float64 {
	chance, exactly := 1.0, math.Pow(1-p, float64(n))
	for i := range k {
		chance -= exactly
		exactly *= float64(n-i) / float64(i+1) * p / (1 - p)
	}
	return chance
}

type results [steps]history

// Passed notes that a try has completed a step without failing. proxy is the ID of the try's proxy,
// and g is the group of that proxy.
func (s *Site) Passed(g *Group, proxy string, step Step) {
	g.usual[step].addTry()
	s.recent[step] <<= 1
	if own := s.byProxy[proxy]; own != nil {
		own[step] <<= 1
		if *own == (results{}) {
			delete(s.byProxy, proxy)
		}
	}
}

// Failed notes that a try through the proxy with that ID, which is in the group g, has failed at a
// step. It reports whether the failure is ordinary: neither the proxy nor all proxies together fail
// more often at this site than the group usually does.
func (s *Site) Failed(g *Group, proxy string, step Step) (ordinary bool) {
	own := open(&s.byProxy, proxy)
	own[step] = own[step]<<1 | 1
	usual := g.usualShare(step)
	significance := unlikely
	if g.IsFlaky() {
		significance = veryUnlikely
	}

	if own[step].standsOut(usual, significance) {
		// This failure is not recorded for the site, because one dead proxy must not make the
		// failures of the others stand out.
		return false
	}
	s.recent[step] = s.recent[step]<<1 | 1
	return !s.recent[step].standsOut(usual, significance)
}

// MostProxiesFail reports whether more than half of the proxies that have served s have also failed
// lately.
func (s *Site) MostProxiesFail() bool { return 2*len(s.byProxy) > len(s.Speeds.byExit) }

// AddFailure counts an ordinary failure once its request has succeeded, which shows that the URL
// was not the cause.
func (g *Group) AddFailure(step Step) { g.usual[step].addFailure() }

// IsFlaky reports whether connections through the proxies of g have recently failed although their
// site worked.
func (g *Group) IsFlaky() bool { return g.usual[Connecting].failed >= 1 }

func (g *Group) usualShare(step Step) float64 {
	usual := (g.usual[step].failed + assumed[step].failed) / (g.usual[step].all + assumed[step].all)
	return min(max(usual, leastUsual), mostUsual[step])
}

// MayFailInARow reports whether n connections in a row through the group g can fail by chance.
func (g *Group) MayFailInARow(n int) bool {
	return g.IsFlaky() && math.Pow(g.usualShare(Connecting), float64(n)) >= veryUnlikely
}
