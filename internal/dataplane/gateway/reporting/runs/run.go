// Package runs tracks the requests of one epx run through a gateway, and tells a Listener how each
// request has ended. If the run has a gateway of its own, the Listener is the run's ledger of
// losses. A shared gateway has a Registry, and streams the same information to epx run
// (package runapi). A request that belongs to no run costs nothing here.
package runs

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

// maxNamed bounds the lengths of State.WaitingFor, State.Findings and State.BudgetRefusals.
const maxNamed = 100

// Listener is told the outcome of each request of an epx run. It is safe for concurrent use, and
// does not block. A losses.Ledger is a Listener.
type Listener interface {
	Add(losses.Outcome)
	Revoke(losses.Copies)
}

// Run tracks the requests of one epx run. It is safe for concurrent use, and none of its methods
// blocks.
type Run struct {
	// IsCrawled is nil unless the run has a --budget. It must be set before the first request, and
	// must not block.
	IsCrawled func(host string) bool
	// KeepsRejections says that RejectedResponses is wanted. It must be set before the first request.
	KeepsRejections bool

	listener Listener
	// seed is the seed for the hashes of request bodies.
	seed maphash.Seed
	// shared streams the run's messages to epx run. It is nil unless the gateway has other clients
	// too.
	shared *feed

	mu    sync.Mutex
	state runapi.State
	// waitingFor counts the waiting requests by host.
	waitingFor map[string]int64
	open       overlaps
	// clients counts the tunnels and plain requests that have been admitted and have not ended.
	clients  int
	till     money.Till
	rejected []runapi.RejectedResponse
}

// New returns a Run that reports the outcomes of its requests to l.
func New(l Listener) *Run {
	return &Run{listener: l, seed: maphash.MakeSeed(), waitingFor: map[string]int64{}, open: overlaps{}}
}

// State returns the present state.
func (r *Run) State() runapi.State {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.state
	s.Findings = slices.Clone(s.Findings)
	s.BudgetRefusals = slices.Clone(s.BudgetRefusals)
	for host := range r.waitingFor {
		if len(s.WaitingFor) == maxNamed {
			break
		}
		s.WaitingFor = append(s.WaitingFor, host)
	}
	return s
}

// update calls change with the mutex held.
func (r *Run) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// Admit notes that a tunnel or a plain request of the run has been admitted. The caller must call
// Dismiss when it ends.
func (r *Run) Admit() { r.update(func() { r.clients++ }) }

// Dismiss notes the end of a tunnel or a plain request for which Admit was called.
func (r *Run) Dismiss() {
	r.update(func() { r.clients-- })
	if r.shared != nil {
		r.shared.wakeIfEnded()
	}
}

func (r *Run) hasClients() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.clients > 0
}

// Observe counts an event on the connection of one of the run's clients.
func (r *Run) Observe(e clientevent.Event) { r.update(func() { r.state.Events[e]++ }) }

// Revoke notes that some responses that were counted as pages (see Request.RunOfPage) have turned
// out to be a block page that no rule recognizes.
func (r *Run) Revoke(c losses.Copies) { r.listener.Revoke(c) }

// addRequest counts a request in u in the same way as accounting.Usage does, so that the summary of
// a run is the same with a shared gateway and with a gateway of the run's own.
func addRequest(u *gatewayapi.Usage, e gatewayapi.Ending, isCached bool) {
	switch {
	case gatewayapi.IsRefusal(e.Error):
		u.Refused++
		return
	case !isCached:
		u.Connections++
	}

	switch e.Result {
	case gatewayapi.Relayed:
	case gatewayapi.Failed:
		u.Failures++
	case gatewayapi.OK:
		u.Results.OK++
	case gatewayapi.Banned:
		u.Results.Banned++
	case gatewayapi.RateLimited:
		u.Results.RateLimited++
	}
}
