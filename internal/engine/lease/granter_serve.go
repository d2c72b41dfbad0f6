package lease

import (
	"errors"
	"time"
)

// serve gives what has become free to the waiting requests: each seat to the oldest request that it suits, the best seats first.
func (g *granter) serve(now time.Time) {
	ws := g.waiters
	if ws.count == 0 || !g.o.MayGrant() {
		ws.missed = ws.count > 0
		ws.forgetFree(0)
		return
	}
	if ws.missed { // whatever is free now may have become so meanwhile
		ws.missed = false
		for _, s := range g.roster.seats {
			if s.free() {
				ws.freed(s)
			}
		}
	}
	for _, s := range ws.takeFree() {
		for ws.count > 0 && !s.gone && s.free() {
			w := ws.lines.firstFor(s, now)
			if w == nil {
				break
			}
			if !g.give(s, w, now) && ws.missed {
				return
			}
		}
	}
	if len(ws.free) > 0 {
		ws.ring()
	}
}

// give lets w have s and ends its wait. It returns false if w still waits: the fleet has changed, which is taken in by then, or the
// right to grant has ended.
func (g *granter) give(s *seat, w *waiter, now time.Time) bool {
	result, decided := g.existing(&w.claim, now)
	if !decided {
		result, decided = g.grantOn(s, &w.claim, now)
	}
	if errors.Is(result.err, ErrMayNotGrant) {
		g.waiters.missed = true
		return false
	}
	if !decided {
		return false
	}
	g.waiters.answer(w, result)
	if result.err == nil {
		g.waiters.answerTwins(&w.claim, result.lease)
	}
	return true
}
