package operator

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// make bench-pace allows 22 requests in a window that is meant for 20. The rate here is a tenth of
// that benchmark's, so a busy machine exceeds the bound only if it delays a request by a second,
// rather than by a tenth of a second.
const (
	pacedRequests, pacedBound = 20, 22
	pacedWindow               = 10 * time.Second
)

// soakArrivals are the times at which requests have reached the paced site, in order.
type soakArrivals struct {
	mu  sync.Mutex
	all []time.Time
}

func (a *soakArrivals) add() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = append(a.all, time.Now())
}

func (a *soakArrivals) times() []time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.all)
}

func (s *soak) addPacedSite() {
	site := s.addSite("paced", fmt.Sprintf(`{hosts: [%s], rateLimit: {total: %d/%s}}`, s.web.paced.host, pacedRequests, pacedWindow))
	s.awaitSite(site, "True InUse []")
}

// gapsOf returns the intervals between the times. They distinguish a rate that is too high from
// requests that a busy machine has delayed, which arrive after a long gap.
func gapsOf(times []time.Time) (gaps []time.Duration) {
	for i := 1; i < len(times); i++ {
		gaps = append(gaps, times[i].Sub(times[i-1]).Round(time.Millisecond))
	}
	return gaps
}

// checkPace counts the requests in the window that begins at each request.
func (s *soak) checkPace() {
	arrivals := s.web.arrivals.times()
	most, over := 0, 0
	for i, first := range arrivals {
		end, _ := slices.BinarySearchFunc(arrivals, first.Add(pacedWindow), time.Time.Compare)
		requests := end - i
		most = max(most, requests)
		if requests >= pacedRequests*9/10 {
			s.count("paced_windows_at_the_rate", 1)
		}
		if slices.ContainsFunc(s.outages, func(p period) bool { return p.contains(first) }) {
			s.count("paced_requests_without_leader", 1)
		}
		if requests > pacedBound && over < 20 {
			over++
			s.Logf("the paced site got %d requests in the %s after %s; the gaps around then were %v",
				requests, pacedWindow, clockOf(first), gapsOf(arrivals[max(i-5, 0):end]))
		}
	}

	s.print("paced_requests", float64(len(arrivals)))
	s.wantSome("paced_windows_at_the_rate", "paced_requests_without_leader")
	s.atMost("paced_most_requests_in_20_turns", float64(most), pacedBound)
}
