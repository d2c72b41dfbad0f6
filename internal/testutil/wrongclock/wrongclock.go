// Package wrongclock gives a program under test a clock that differs from the rest of the test.
package wrongclock

import (
	"net/http"
	"time"

	"k8s.io/utils/clock"
)

// Clock reads Ahead later than the clock that it embeds. Timers are unchanged.
type Clock struct {
	clock.WithTicker
	// Ahead is negative for a clock that is behind.
	Ahead time.Duration
}

// Now returns the wrong time.
func (c Clock) Now() time.Time { return c.WithTicker.Now().Add(c.Ahead) }

// Since measures against the wrong time.
func (c Clock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// Server is a transport whose responses have the time of Clock in their Date field.
type Server struct {
	Next  http.RoundTripper
	Clock clock.PassiveClock
}

// RoundTrip implements http.RoundTripper.
func (s Server) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := s.Next.RoundTrip(r)
	if err == nil {
		resp.Header.Set("Date", s.Clock.Now().UTC().Format(http.TimeFormat))
	}
	return resp, err
}
