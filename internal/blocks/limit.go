package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// A rate limit without Retry-After pauses an exit for firstPause, and twice as long each time. maxPause also bounds Retry-After.
	firstPause, maxPause = 2 * time.Second, 5 * time.Minute
	// idleGap is a time without requests that says nothing about the site's limit, so the count starts again after it.
	idleGap = 10 * time.Second
)

// tolerance is how much a site has accepted from one exit before it has limited the rate.
type tolerance struct {
	// paused is when the last pause ends, and pauses counts those without a normal response in between.
	paused time.Time
	pauses int
	// accepted counts the normal responses from since to latest. The count starts again after a limit.
	accepted      int
	since, latest time.Time
}

func (t *tolerance) accept(now time.Time) {
	if !t.paused.After(now) {
		t.pauses = 0
	}
	if t.accepted == 0 || now.Sub(t.latest) > idleGap {
		t.accepted = 0
		t.since = now
	}
	t.accepted++
	t.latest = now
}

// Limit is a rate limit, and what it shows about the rate that the site accepts.
type Limit struct {
	Pause time.Duration
	// Began says that the exit was not paused already.
	Began bool
	// The site has accepted so many requests in Span. Accepted is 0 if the limit shows nothing new.
	Accepted int
	Span     time.Duration
}

// Limit pauses e. retryAfter is 0 if the site has not said for how long.
func (s *Site) Limit(e Exit, retryAfter time.Duration, now time.Time) Limit {
	t := &s.exit(e.ID, now).tolerance
	fresh := !t.paused.After(now) // requests that are limited together count once
	if fresh {
		t.pauses++
	}
	l := Limit{Pause: Pause(retryAfter, max(t.pauses-1, 0)), Began: fresh}
	t.paused = policy.Later(t.paused, now.Add(l.Pause))
	if !fresh || t.accepted == 0 {
		return l
	}
	l.Accepted = t.accepted
	l.Span = now.Sub(t.since)
	t.accepted = 0
	return l
}

// Pause returns how long to wait after a rate limit that follows so many others. retryAfter is 0 if the site has not said.
func Pause(retryAfter time.Duration, earlier int) time.Duration {
	if retryAfter <= 0 {
		return min(firstPause<<min(earlier, 8), maxPause)
	}
	return min(retryAfter, maxPause)
}

// Resume ends the pause of e, because a control request has shown that the limit was only for one URL.
func (s *Site) Resume(e Exit) {
	if x := s.exits[e.ID]; x != nil {
		x.tolerance = tolerance{}
	}
}
