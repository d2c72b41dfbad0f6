package election

import (
	"context"
	"sync"
	"time"
)

// mandate is a leader's right to change instances and objects. It lasts for as long as the leader
// renews the Lease before the previous renewal runs out.
type mandate struct {
	mu sync.Mutex
	// terms is the current period of uninterrupted leadership, or nil before this replica first leads.
	terms *terms
	// started is closed and replaced whenever a new period of uninterrupted leadership begins.
	started chan struct{}
}

// terms is a period of uninterrupted leadership. A term is the time for which one renewal of the
// Lease is valid, and each term of the period was renewed before it ended.
type terms struct {
	// ctx is cancelled by timer when the period of leadership runs out, at the time in the field end.
	ctx    context.Context //nolint:containedctx // it is the lifetime of the terms, and belongs to no call
	cancel context.CancelFunc
	timer  *time.Timer
	end    time.Time
}

// running reports whether this period of leadership still lasts. It does not rely on the timer,
// which fires late in a process that wakes from a freeze.
func (t *terms) running() bool {
	return t != nil && t.ctx.Err() == nil && before(time.Now(), t.end)
}

// extend moves the end of the current period of uninterrupted leadership to end, and returns nil.
// If that period is already over, extend begins a new period and returns it.
func (m *mandate) extend(ctx context.Context, end time.Time) (started *terms) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.terms.running() && m.terms.timer.Reset(time.Until(end)) {
		m.terms.end = end
		return nil
	}

	if m.terms != nil {
		m.terms.cancel()
	}
	started = &terms{end: end}
	started.ctx, started.cancel = context.WithCancel(ctx)
	started.timer = time.AfterFunc(time.Until(end), started.cancel)
	m.terms = started
	close(m.started)
	m.started = make(chan struct{})
	return started
}

// revoke ends the leader's current term at once.
func (m *mandate) revoke() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.terms != nil {
		m.terms.timer.Stop()
		m.terms.cancel()
	}
}

// current returns a context that ends when this replica loses the right to act as the leader, or
// nil if it does not have that right now. next is closed when the replica next gains the right.
func (m *mandate) current() (ctx context.Context, next <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.terms.running() {
		return m.terms.ctx, m.started
	}
	return nil, m.started
}

// MayAct reports whether this replica may change instances and objects now. It does not block.
func (m *mandate) MayAct() bool {
	ctx, _ := m.current()
	return ctx != nil
}

// WithinTerm returns a child of ctx that ends as soon as this replica may no longer act as the
// leader (see MayAct).
func (m *mandate) WithinTerm(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	term, _ := m.current()
	if term == nil {
		cancel()
		return ctx, cancel
	}

	stop := context.AfterFunc(term, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// EachTerm calls run whenever this replica gains the right to act as the leader (see MayAct), with
// a context that ends when it loses that right. run must block until that context ends. EachTerm
// returns when ctx ends, or with the first error of run.
func (m *mandate) EachTerm(ctx context.Context, run func(context.Context) error) error {
	for {
		term, next := m.current()
		if term != nil {
			within, cancel := m.WithinTerm(ctx)
			err := run(within)
			cancel()
			if err != nil {
				return err
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-next:
		}
	}
}
