package quality

import "time"

const (
	// LeastSilence is the shortest time without data after which a try counts as silent. On a busy
	// machine, even healthy proxies would be silent for one second.
	LeastSilence = 2 * time.Second
	// firstSilence is the time after which a try counts as silent at a site that has not responded
	// yet. It leaves a second try enough time to finish before a timeout of ten seconds.
	firstSilence = 5 * time.Second
	// verySlow is the fraction of the median transfer rate below which a body is worth a second
	// try.
	verySlow = 0.25
	// leastRatedBody is the size of the smallest body from which a transfer rate is measured.
	// Smaller bodies arrive together with their head.
	leastRatedBody = 16 << 10
)

// Timing is how long the steps of a try have taken.
type Timing struct {
	// Reused says that the try used an existing connection.
	Reused  bool
	Connect time.Duration
	Wait    time.Duration
	Receive time.Duration
	// Size counts the bytes of the body that have arrived during Receive.
	Size int64
}

// Connected notes how long a new connection has taken to open.
func (g *Group) Connected(took time.Duration) { g.connects.add(took.Seconds()) }

// Served notes the timing of a normal response. Rejections are left out, because they are quick.
func (s *Site) Served(t Timing, now time.Time) {
	s.responded = now
	s.seconds.served()
	s.waits.add(t.Wait.Seconds())
	s.totals.add((t.Connect + t.Wait + t.Receive).Seconds())
	if t.Size >= leastRatedBody {
		s.rates.add(float64(t.Size) / max(t.Receive, time.Millisecond).Seconds())
	}
}

// Slowest returns the longest time that a recent normal response has taken, from the beginning of
// its try. It returns 0 if there was no such response. s can be nil.
func (s *Site) Slowest() time.Duration {
	if s == nil {
		return 0
	}
	return seconds(s.totals.largest())
}

// Expectation says how long a try usually takes. All rules about late tries are based on it.
type Expectation struct {
	// Connect is the time after which a try that is still connecting counts as late.
	Connect time.Duration
	// Silence is the time after which a try that is waiting for data counts as late.
	Silence time.Duration
	// Overdue is the time after which a try has taken clearly longer than any recent page. It is 0
	// if there was no page.
	Overdue time.Duration
	// Restart is about how long a new try takes until its body begins.
	Restart time.Duration
	// Rate is the median transfer rate of bodies in bytes per second, or 0 if it is unknown.
	Rate float64
	// Flaky says that the proxies of the try's group often fail by chance.
	Flaky bool
}

// Expect returns the expected times for a try through a proxy of the group g to the site s. s can
// be nil.
func Expect(g *Group, s *Site) Expectation {
	e := Expectation{Connect: lateAfter(&g.connects), Silence: firstSilence, Flaky: g.IsFlaky()}
	if s != nil && s.waits.added > 0 {
		e.Silence = lateAfter(&s.waits)
		e.Overdue = s.overdueAfter()
		e.Restart = seconds(g.connects.quantile(0.5) + s.waits.quantile(0.5))
		e.Rate = s.rates.quantile(0.5)
	}
	return e
}

func (s *Site) overdueAfter() time.Duration { return s.Slowest() * 3 / 2 }

func lateAfter(times *window) time.Duration { return max(seconds(2*times.quantile(0.9)), LeastSilence) }

// Transfer describes a body that is arriving.
type Transfer struct {
	// Size counts the bytes that have arrived so far.
	Size int64
	// Length is the length of the whole body, or negative if it is unknown.
	Length int64
	// Elapsed is the time spent waiting for the bytes so far.
	Elapsed time.Duration
	// Quiet is the time since the last byte arrived.
	Quiet time.Duration
	// LongestGap is the longest pause in the body so far, not counting a pause that is still going on.
	LongestGap time.Duration
}

// Left estimates the time until a body with a known length is complete, up to a day.
func (t Transfer) Left() time.Duration {
	const longest = 24 * time.Hour
	return seconds(min(t.Elapsed.Seconds()*float64(t.Length-t.Size)/float64(max(t.Size, 1)), longest.Seconds()))
}

// IsStalled reports whether the body t has stopped arriving. A body that has paused before is given
// longer, because it may pause again.
func (e Expectation) IsStalled(t Transfer) bool {
	return t.Quiet >= max(LeastSilence, t.LongestGap*3/2)
}

// IsSlow reports whether a new try would probably get the whole body sooner than the running
// transfer t.
func (e Expectation) IsSlow(t Transfer) bool {
	switch {
	case t.Elapsed < LeastSilence:
		return false
	case e.Rate == 0:
		return t.Elapsed >= firstSilence
	case float64(t.Size) >= verySlow*e.Rate*t.Elapsed.Seconds():
		return false
	}
	return t.Length < 0 || t.Left().Seconds() > e.Restart.Seconds()+float64(t.Length)/e.Rate
}
