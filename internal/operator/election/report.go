package election

import (
	"sync"
	"time"

	"github.com/go-logr/logr"
)

// reporter logs the changes of this replica's state in the election. It writes one line for each
// change instead of one for each request.
type reporter struct {
	log logr.Logger

	mu sync.Mutex
	// led says that the election of this replica has been logged.
	led bool
	// failing says that a failure to use the Lease has been logged, and the recovery has not.
	failing bool
	// cutOff says that the leader has logged being cut off from the API server, and has not yet
	// logged the recovery.
	cutOff bool
}

// observe logs this replica's state in the election if it has changed. It calls current under the
// lock, so that the log lines come in the order of the changes.
func (r *reporter) observe(current func() *claim) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := current()
	state := c.state(time.Now())
	switch {
	case state == Deposed, state == Unconfirmed:
	case state == CutOff && !r.cutOff:
		r.failing, r.cutOff = true, true
		r.log.Error(c.failure,
			"cut off from the API server; serving uncapped proxies from the last state, and changing no instance",
			"since", c.termEnd.UTC().Format(time.RFC3339))
	case c.failure != nil && !r.failing:
		r.failing = true
		r.log.Error(c.failure, "the election Lease cannot be read or written; retrying")
	case state == Leading && !r.led:
		r.led, r.failing = true, false
		r.log.Info("elected as the leader")
	case state == Leading && r.cutOff:
		r.failing, r.cutOff = false, false
		r.log.Info("no longer cut off from the API server; leading again")
	case c.failure == nil && r.failing:
		r.failing = false
		r.log.Info("the election Lease can be used again")
	}
}
