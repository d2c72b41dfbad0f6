package serverclock

import (
	"context"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"
)

const (
	checkInterval = 5 * time.Second
	// reminderInterval is how often the log repeats that the clocks differ.
	reminderInterval = time.Hour
)

// Monitor logs a wrong clock, and notices when this host's clock is set. It runs on every replica.
type Monitor struct {
	Clock  *Clock
	Ticker clock.WithTicker
	Log    logr.Logger
	// Ask makes a request to the API server. An idle operator may make none for minutes.
	Ask func(context.Context) error
	// OnSet is called after this host's clock has been set. It must not block.
	OnSet func()

	checkedAt reading
	// warnedAt is zero while the clocks agree.
	warnedAt time.Time
}

// NeedLeaderElection is false, because the clock of a standby matters as soon as it takes over.
func (*Monitor) NeedLeaderElection() bool { return false }

// Start blocks until ctx ends.
func (m *Monitor) Start(ctx context.Context) error {
	ticker := m.Ticker.NewTicker(checkInterval)
	defer ticker.Stop()

	m.checkedAt = m.Clock.read()
	for {
		m.check(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C():
		}
	}
}

func (m *Monitor) check(ctx context.Context) {
	now := m.Clock.read()
	if now.setSince(m.checkedAt) {
		m.OnSet()
	}
	m.checkedAt = now

	if _, known := m.Clock.Lead(); !known && m.Ask(ctx) != nil {
		return // Other components report that the API server cannot be reached.
	}

	lead := m.Clock.ExcessiveLead()
	switch {
	case lead == 0 && !m.warnedAt.IsZero():
		m.warnedAt = time.Time{}
		m.Log.Info("the operator's clock agrees with the API server's again")
	case lead != 0 && now.monotonic.Sub(m.warnedAt) >= reminderInterval:
		m.warnedAt = now.monotonic
		m.Log.Info("WARNING: the operator's clock differs from the API server's; check the time synchronization of both hosts",
			"operatorAheadBy", lead.String())
	}
}
