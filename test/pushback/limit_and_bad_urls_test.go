package pushback_test

import (
	"fmt"
	"testing"
	"time"
)

// The limit recovers within a fifth of a second. But a bad URL that tests the paused exit can use
// up what it allows, so that the control request after that test is rejected after any pause.
func TestBadURLsWithTheStatusOfTheLimitKeepNoExitPaused(t *testing.T) {
	const (
		stall = 10 * time.Second
		// Until the site is known to have bad URLs, one of them can fail several tests of the exit.
		mostStalls = 1
	)
	simulate(t, func(s *setup) check {
		listOf(s, 1)
		s.pages, s.clients = 300, 32
		s.roundTrip, s.pageTime = 4*time.Millisecond, time.Second

		var last time.Time
		stalls := 0
		rejects := either(aLimit.explains(bucket(5, 2, status(429))), pages(oneInTen, status(429)))
		s.model = func(v *visit) *rejection {
			if !last.IsZero() && v.now.Sub(last) > stall {
				stalls++
			}
			last = v.now
			return rejects(v)
		}

		return func(r *result) error {
			if stalls > mostStalls || r.delivered < s.pages*9/10 {
				return fmt.Errorf("%d stalls of over %v; want at most %d, and all pages that work", stalls, stall, mostStalls)
			}
			return nil
		}
	})
}
