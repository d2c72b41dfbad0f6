package lease

import (
	"errors"
	"time"
)

// serve gives the proxies that have become free to the waiting requests. It takes the best proxies
// first, and gives each to the oldest request that can use it.
func (g *granter) serve(now time.Time) {
	ws := g.waiters
	if ws.count == 0 || !g.o.MayGrant() {
		ws.missed = ws.count > 0
		ws.forgetFree(0)
		return
	}

	if ws.missed { // any free proxy may have become free while granting was not allowed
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
		ws.notify()
	}
}

// give grants the proxy s to the waiting request w, and ends its wait. It returns false if w still
// waits. That happens if the fleet has changed, in which case the roster has applied the change, or
// if this ledger has lost the right to grant.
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
		g.waiters.answerRepeats(&w.claim, result.lease)
	}
	return true
}
