package election

import (
	"context"
	"sync"
	"time"
)

// mandate is a leader's right to change instances and objects. It lasts for as long as each term is
// renewed before it ends.
type mandate struct {
	mu sync.Mutex
	// terms is the current sequence of terms without a gap, or nil before the first term.
	terms *terms
	// started is closed and replaced whenever a new sequence of terms begins.
	started chan struct{}
}

// terms is a sequence of a leader's terms, each of which was renewed before it ended.
type terms struct {
	// ctx is cancelled by timer when the last term ends, at the time end.
	ctx    context.Context //nolint:containedctx // it is the lifetime of the terms, and belongs to no call
	cancel context.CancelFunc
	timer  *time.Timer
	end    time.Time
}

// running reports whether the last term has not ended yet. It does not rely on the timer, which
// fires late in a process that wakes from a freeze.
func (t *terms) running() bool {
	return t != nil && t.ctx.Err() == nil && before(time.Now(), t.end)
}

// extend moves the end of the current sequence of terms to end, and returns nil. If that sequence
// is already over, extend begins a new sequence and returns it.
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

// current returns a context that ends with the mandate, or nil if there is no mandate. next is
// closed when the next mandate begins.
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

// WithinTerm returns a child of ctx that ends as soon as MayAct is false.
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

// EachTerm calls run whenever MayAct becomes true, with a context from WithinTerm. run must block
// until that context ends. EachTerm returns when ctx ends, or with the first error of run.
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
