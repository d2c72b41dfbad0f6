package server

import (
	"context"
	"sync"
	"time"
)

// slotLimiter bounds how many expensive responses, such as long lists, are in progress at a time,
// in total and for each principal. Clients that do not read their responses therefore cannot block
// other principals.
type slotLimiter struct {
	all chan struct{}

	mu sync.Mutex
	of map[string]*principalSlots
}

// principalSlots has the slots of one principal. It is kept while a request uses it.
type principalSlots struct {
	slots chan struct{}
	users int
}

func newSlotLimiter(most int) *slotLimiter {
	return &slotLimiter{all: make(chan struct{}, most), of: map[string]*principalSlots{}}
}

// enter waits up to patience for a free slot. ok is false if no slot became free or ctx has ended.
// Otherwise leave releases the slot.
func (r *slotLimiter) enter(ctx context.Context, principal string, patience time.Duration) (leave func(), ok bool) {
	share := r.share(principal)
	timer := time.NewTimer(patience)
	defer timer.Stop()

	for i, slots := range []chan struct{}{share.slots, r.all} {
		select {
		case slots <- struct{}{}:
			continue
		default:
		}

		select {
		case slots <- struct{}{}:
			continue
		case <-ctx.Done():
		case <-timer.C:
		}

		if i > 0 {
			<-share.slots
		}
		r.done(principal, share)
		return nil, false
	}

	return func() {
		<-r.all
		<-share.slots
		r.done(principal, share)
	}, true
}

func (r *slotLimiter) share(principal string) *principalSlots {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.of[principal]
	if s == nil {
		s = &principalSlots{slots: make(chan struct{}, max(1, cap(r.all)/2))}
		r.of[principal] = s
	}
	s.users++
	return s
}

func (r *slotLimiter) done(principal string, s *principalSlots) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.users--; s.users == 0 {
		delete(r.of, principal)
	}
}
