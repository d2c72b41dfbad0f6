package client

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// take returns a slot that has a lease for target. The caller must return the slot with put. take
// blocks while MaxLeases is reached and while the lease is being acquired, until ctx ends.
func (t *Transport) take(ctx context.Context, target string) (*slot, error) {
	for {
		s, room, err := t.reserve(target)
		if err != nil {
			return nil, err
		}

		if s == nil {
			select {
			case <-room:
				continue
			case <-ctx.Done():
				return nil, fmt.Errorf("client: all %d leases of the transport are in use: %w",
					t.o.MaxLeases, ctx.Err())
			}
		}

		if usable, err := t.await(ctx, s); usable || err != nil {
			return s, err
		}
	}
}

// await waits until s, which the caller has reserved, has acquired its lease. If that fails, ctx
// ends or the lease is already lost, await returns s with put.
func (t *Transport) await(ctx context.Context, s *slot) (usable bool, err error) {
	select {
	case <-s.ready:
	case <-ctx.Done():
		t.put(s)
		return false, ctx.Err()
	}

	if s.err == nil && s.lease.Err() == nil {
		return true, nil
	}

	t.retire(s)
	t.put(s)
	return false, s.err
}

// reserve adds the caller as a user of a slot for target, and creates the slot if necessary. If
// MaxLeases is reached, it instead returns a channel that is closed when capacity may have become
// available.
func (t *Transport) reserve(target string) (s *slot, room <-chan struct{}, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.closed {
		return nil, nil, ErrClosed
	}

	for _, s := range t.open[target] {
		if t.hold(s) {
			return s, nil, nil
		}
	}

	if t.count >= t.o.MaxLeases {
		t.evict()
		return nil, t.changed, nil
	}

	s = t.newSlot(target, nil)
	t.count++
	t.hold(s)
	return s, nil, nil
}

// hold counts one more request on s. It returns false if s is retired or at its concurrency limit.
// The caller must hold t.mu.
func (t *Transport) hold(s *slot) bool {
	if s.retired || (t.o.ConcurrencyPerLease > 0 && s.users >= t.o.ConcurrencyPerLease) {
		return false
	}

	s.users++
	s.uses++
	if s.uses == t.o.RequestsPerLease {
		t.retireLocked(s)
	}
	return true
}

// takeInstead returns s with put and takes a replacement slot, because the proxy of s is dead or
// its lease is lost. All requests that failed on s share one successor slot, within the per-lease
// limits. s keeps its lease until the successor has made its first acquire request, so that the
// successor does not get the same proxy.
func (t *Transport) takeInstead(ctx context.Context, s *slot) (*slot, error) {
	next, err := t.succeed(s)
	// Return s before waiting for the successor, which may itself be waiting for the lease of s to
	// be released.
	t.put(s)
	if err != nil {
		return nil, err
	}

	if next != nil {
		if usable, err := t.await(ctx, next); usable || err != nil {
			return next, err
		}
	}
	return t.take(ctx, s.target)
}

func (t *Transport) succeed(s *slot) (*slot, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.closed {
		return nil, ErrClosed
	}

	t.retireLocked(s)
	if s.successor == nil && s.counts {
		// The successor counts against MaxLeases in place of s.
		s.counts = false
		s.successor = t.newSlot(s.target, s)
	}

	if s.successor != nil && t.hold(s.successor) {
		return s.successor, nil
	}
	return nil, nil //nolint:nilnil // nil means that no successor has capacity, so the caller takes any slot
}

// put undoes hold: it removes one user from s.
func (t *Transport) put(s *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()

	s.users--
	if s.users > 0 {
		return
	}

	s.idleSince = t.o.Client.o.clock.Now()
	select {
	case <-s.ready:
	default:
		// The lease is still being acquired, but no request is waiting for it any more.
		t.retireLocked(s)
		s.cut(context.Canceled)
	}

	if s.retired {
		s.closeIdle()
	} else if t.count >= t.o.MaxLeases {
		// Wake the requests that are blocked by MaxLeases, because they can now evict this idle slot.
		t.broadcast()
	}
}

func (t *Transport) retire(s *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retireLocked(s)
}

// retireLocked stops s from accepting new requests. The caller must hold t.mu.
func (t *Transport) retireLocked(s *slot) {
	if s.retired {
		return
	}

	s.retired = true
	close(s.retiring)
	rest := slices.DeleteFunc(t.open[s.target], func(other *slot) bool { return other == s })
	if len(rest) == 0 {
		delete(t.open, s.target)
	} else {
		t.open[s.target] = rest
	}

	if s.users == 0 {
		s.closeIdle()
	}
}

// retireIdle retires s if it has been idle for IdleTimeout. It returns how long to wait before
// checking again.
func (t *Transport) retireIdle(s *slot) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	if s.users > 0 {
		return t.o.IdleTimeout
	}

	left := t.o.IdleTimeout - t.o.Client.o.clock.Now().Sub(s.idleSince)
	if left <= 0 {
		t.retireLocked(s)
	}
	return max(left, time.Millisecond)
}

// evict retires the slot that has been idle longest. t.mu is held.
func (t *Transport) evict() {
	var oldest *slot
	for s := range t.slots {
		if s.users == 0 && !s.retired && (oldest == nil || s.idleSince.Before(oldest.idleSince)) {
			oldest = s
		}
	}

	if oldest != nil {
		t.retireLocked(oldest)
	}
}

// remove deletes s from the transport after its lease has been released or could not be acquired.
func (t *Transport) remove(s *slot) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.retireLocked(s)
	delete(t.slots, s)
	if s.counts {
		s.counts = false
		t.count--
		t.broadcast()
	}
}

// broadcast wakes all requests that are blocked by MaxLeases. The caller must hold t.mu.
func (t *Transport) broadcast() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// note records the classified result of a request through s. A ban or rate limit retires s, and note
// then returns true to tell the caller to wait until the result has been reported to the server.
func (t *Transport) note(s *slot, r Result) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case r.bad():
		if !s.result.bad() {
			s.result = r
			close(s.judged)
		}
		t.retireLocked(s)
		return true
	case r == ResultOK && s.result == ResultNone:
		s.result = r
	}
	return false
}
