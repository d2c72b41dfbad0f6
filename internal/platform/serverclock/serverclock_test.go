package serverclock

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"
)

// hosts has the clocks of the operator's host and of an API server.
type hosts struct {
	*Clock
	server, wall, monotonic *clocktesting.FakeClock
	// status and latency are those of the next response.
	status  int
	latency time.Duration
}

func newHosts(ahead time.Duration) *hosts {
	now := time.Date(2026, 3, 1, 12, 0, 0, 700e6, time.UTC)
	h := &hosts{
		server: clocktesting.NewFakeClock(now), wall: clocktesting.NewFakeClock(now.Add(ahead)),
		monotonic: clocktesting.NewFakeClock(now), status: http.StatusOK,
	}
	h.Clock = New(h.wall, h.monotonic)
	return h
}

func (h *hosts) pass(d time.Duration) {
	h.server.Step(d)
	h.wall.Step(d)
	h.monotonic.Step(d)
}

func (h *hosts) RoundTrip(*http.Request) (*http.Response, error) {
	date := h.server.Now().Format(http.TimeFormat)
	h.pass(h.latency)
	return &http.Response{StatusCode: h.status, Header: http.Header{"Date": {date}}}, nil
}

func (h *hosts) ask(context.Context) error {
	_, err := h.Transport(h).RoundTrip(nil)
	return err
}

func (h *hosts) wantAge(t *testing.T, stamp time.Time, want time.Duration) {
	t.Helper()
	now := h.wall.Now()
	if age := now.Sub(h.Local("uid", stamp, now)); (age - want).Abs() > time.Second {
		t.Errorf("the age is %s, want %s", age, want)
	}
}

func TestLead(t *testing.T) {
	for name, c := range map[string]struct {
		ahead, latency, want time.Duration
		status               int
	}{
		"clocks that agree":                {status: 200},
		"clocks that agree, and a delay":   {status: 200, latency: 4 * time.Second},
		"ahead":                            {status: 200, ahead: 20 * time.Minute, want: 20*time.Minute - 300*time.Millisecond},
		"behind":                           {status: 201, ahead: -20 * time.Minute, want: -20*time.Minute + 700*time.Millisecond},
		"a slow response says nothing":     {status: 200, ahead: time.Hour, latency: time.Minute},
		"a balancer's error says nothing ": {status: 503, ahead: time.Hour},
	} {
		h := newHosts(c.ahead)
		h.status, h.latency = c.status, c.latency
		h.ask(t.Context())

		if lead, known := h.Lead(); lead != c.want || !known {
			t.Errorf("%s: the lead is %s and known is %t, want %s", name, lead, known, c.want)
		}
	}
}

func TestLocal_ATimestampInTheServersFutureCountsFromItsFirstSighting(t *testing.T) {
	h := newHosts(0)
	stamp := h.server.Now().Add(3 * time.Hour)

	// The age goes on growing when the server's clock has reached the timestamp.
	for age := time.Duration(0); age < 5*time.Hour; age += 10 * time.Minute {
		h.wantAge(t, stamp, age)
		h.pass(10 * time.Minute)
	}

	h.pass(forgetAfter)
	h.Local("another", h.server.Now(), h.wall.Now())
	if len(h.untrusted.seen) > 0 {
		t.Errorf("an unused timestamp is remembered: %v", h.untrusted.seen)
	}
}

func TestLocal_NoTimestampLooksOldBecauseThisHostsClockWasSet(t *testing.T) {
	h := newHosts(0)
	stamp := h.server.Now()
	h.pass(time.Minute)

	h.wall.Step(3 * time.Hour)
	h.wantAge(t, stamp, 0)

	h.ask(t.Context())
	h.wantAge(t, stamp, time.Minute)
}

func TestMonitor_ReportsEachChangeOnce(t *testing.T) {
	h := newHosts(Tolerance - time.Second)
	var happened []string
	m := &Monitor{
		Clock: h.Clock, Ask: h.ask, checkedAt: h.read(),
		OnSet: func() { happened = append(happened, "set") },
		Log: funcr.New(func(_, line string) {
			_, message, _ := strings.Cut(line, `"msg"="`)
			happened = append(happened, strings.Fields(message)[0])
		}, funcr.Options{}),
	}
	expect := func(within time.Duration, want ...string) {
		t.Helper()
		for happened = nil; within > 0; within -= checkInterval {
			m.check(t.Context())
			h.pass(checkInterval)
		}
		if !slices.Equal(happened, want) {
			t.Errorf("got %q, want %q", happened, want)
		}
	}

	h.ask(t.Context())
	expect(time.Minute)

	h.wall.Step(-time.Hour)
	expect(reminderInterval, "set", "WARNING:")
	expect(time.Minute, "WARNING:")

	h.wall.Step(time.Hour)
	expect(time.Minute, "set", "the")
}
