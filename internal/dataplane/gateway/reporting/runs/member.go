package runs

import (
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
)

// stoppingWait is how long a request may stay queued while the command that epx run has started is
// stopping.
const stoppingWait = time.Second

// member wraps the client of a run's request in a shared gateway, in order to count the run's
// traffic and to end the request's waits when the command stops. A gateway of the run's own needs
// no such wrapper, because its usage and exits.Options.ClientStopping do both jobs. member
// implements message.Client and send.Observer.
type member struct {
	message.Client
	run     *Run
	arrived time.Time
	// isSent says that a try is under way or has got a response, which means that the request is
	// not queued in the gateway.
	isSent atomic.Bool
}

var _ send.Observer = (*member)(nil)

// Join replaces the client of m with a wrapper that reports the request's traffic to its epx run, if the
// gateway is shared. It must be called before the stages of the pipeline get m. r can be nil.
func (r *Request) Join(m *message.Request, arrived time.Time) {
	if r == nil || r.run.shared == nil {
		return
	}
	m.Client = &member{Client: m.Client, run: r.run, arrived: arrived}
}

// Left implements message.Client. It also reports true for a queued request of a command that is
// stopping, because a crawler ends only once all its requests have a response.
func (m *member) Left() bool {
	isDismissed := !m.isSent.Load() && m.run.shared.dismisses(m.arrived)
	return isDismissed || m.Client.Left()
}

// Suspend implements message.Client.
func (m *member) Suspend() {
	m.isSent.Store(false)
	m.Client.Suspend()
}

// Touch implements message.Client.
func (m *member) Touch() {
	m.isSent.Store(true)
	m.Client.Touch()
}

// Sending implements send.Observer.
func (m *member) Sending() { m.isSent.Store(true) }

// AddTraffic implements send.Observer.
func (m *member) AddTraffic(up, down int64, perGB money.Amount) {
	m.run.update(func() {
		u := &m.run.state.Usage
		u.BytesUp += up
		u.BytesDown += down
		u.Cost = u.Cost.Plus(m.run.till.Bytes(up+down, perGB))
	})
}

// AddCost implements send.Observer.
func (m *member) AddCost(cost money.Amount) {
	m.run.update(func() { m.run.state.Usage.Cost = m.run.state.Usage.Cost.Plus(cost) })
}
