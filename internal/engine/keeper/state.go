package keeper

import (
	"sync"
	"time"

	"github.com/go-logr/logr"
)

// State says whether spending and usage would survive a restart.
type State int

const (
	// NoStore says that there is no store, so spending and usage are kept only in memory.
	NoStore State = iota
	// Stored says that there is a store, and that it is not known to fail. It may not have been
	// loaded yet.
	Stored
	// Unavailable says that the last attempt to load or write the store has failed, or that the
	// current attempt is overdue. The Keeper keeps trying.
	Unavailable
)

// health tracks whether the calls to the store succeed in time. It is safe for concurrent use.
type health struct {
	log logr.Logger

	mu      sync.Mutex
	failing bool
	// deadline is when the running call to the store becomes overdue, or zero if no call is
	// running. It is needed because a call to a hung disk never returns an error.
	deadline time.Time
}

// expect sets the deadline of the current call: the store has to respond within limit.
func (h *health) expect(limit time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.deadline = time.Now().Add(limit)
}

// record notes the outcome of a call to the store, and logs when an outage begins or ends.
func (h *health) record(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	switch {
	case err != nil && !h.failing:
		h.log.Error(err, "the usage store is unavailable; spending and usage are not saved until it is back")
	case err == nil && h.failing:
		h.log.Info("the usage store is available again")
	}
	h.failing = err != nil
	h.deadline = time.Time{}
}

func (h *health) state(now time.Time) State {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failing || !h.deadline.IsZero() && now.After(h.deadline) {
		return Unavailable
	}
	return Stored
}
