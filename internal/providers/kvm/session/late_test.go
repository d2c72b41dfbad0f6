package session_test

import (
	"context"
	"errors"
	"testing"
	"time"
)

// tardy is a context whose deadline has passed but whose timer has not fired yet, as happens right
// after a process was paused.
type tardy struct{ context.Context }

func (tardy) Deadline() (time.Time, bool) { return time.Now().Add(-time.Nanosecond), true }

// A call must not be sent after its deadline, because it could take effect when the operator no
// longer expects it.
func TestNothingIsSentLate(t *testing.T) {
	bubble(t, "", nil, func(t *testing.T, r *rig) {
		if _, err := lookup(t.Context(), r.Host, "x"); err == nil {
			t.Fatal("the daemon knows a domain that nobody has made")
		}

		before := len(r.server.Calls())
		if _, err := lookup(tardy{t.Context()}, r.Host, "x"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call that is late: %v", err)
		}
		if n := len(r.server.Calls()) - before; n != 0 {
			t.Errorf("%d calls were sent", n)
		}
	})
}
