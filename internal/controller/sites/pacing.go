package sites

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

const (
	// firstSample is the time from the first paced request to the first sample, in which a queue
	// forms and a rate is learned.
	firstSample = 3 * time.Second
	// The next sample follows after sampleInterval, or after timePerWrite for each status that the
	// last one has changed if that is longer.
	sampleInterval, timePerWrite = 30 * time.Second, 200 * time.Millisecond
)

// pacings are what the status of the paced Sites should show. They do not change once they are shared.
type pacings map[types.NamespacedName]usage.Pacing

// follow returns current with the old values where they are still about right, and the number of
// Sites that have changed.
func (ps pacings) follow(current pacings) (next pacings, changes int) {
	next = pacings{}
	for name, p := range current {
		old, known := ps[name]
		switch {
		case name.Name == "": // hosts without a Site
		case known && similar(old, p):
			next[name] = old
		default:
			next[name] = p
			changes++
		}
	}

	for name := range ps {
		if _, paced := next[name]; !paced {
			changes++
		}
	}
	return next, changes
}

// similar allows a tenth for the rate, and a factor of two for the queue. An empty queue is similar
// to no other.
func similar(a, b usage.Pacing) bool {
	within := func(factor, x, y float64) bool { return math.Max(x, y) <= factor*math.Min(x, y) }
	return within(1.1, a.Learned, b.Learned) && within(2, float64(a.Waiting), float64(b.Waiting)) &&
		within(2, max(a.Wait, time.Second).Seconds(), max(b.Wait, time.Second).Seconds())
}

// sampler reads the scheduler for as long as that has a paced site.
type sampler struct {
	pace  *pace.Scheduler
	sites *site.Holder
	clock clock.Clock
	last  atomic.Pointer[pacings]
}

func (s *sampler) latest() pacings {
	if last := s.last.Load(); last != nil {
		return *last
	}
	return nil
}

// run notifies changed when latest has changed. It blocks until ctx ends.
func (s *sampler) run(ctx context.Context, paced, changed Signal) error {
	var due <-chan time.Time
	for wake := paced; ; {
		select {
		case <-wake:
			wake = nil
			due = s.clock.After(firstSample)
		case <-due:
			active, changes := s.sample()
			if changes > 0 {
				changed.Notify()
			}
			if active || changes > 0 {
				due = s.clock.After(max(sampleInterval, time.Duration(changes)*timePerWrite))
			} else {
				wake = paced
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *sampler) sample() (active bool, changes int) {
	statuses := s.pace.Statuses(s.clock.Now())
	next, changes := s.latest().follow(usage.PacingBySite(statuses, s.sites.Index()))
	s.last.Store(&next)
	return len(statuses) > 0, changes
}
