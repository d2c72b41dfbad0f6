package usage

import (
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// maxMovingPrincipals limits how many principals get their own total of session moves. The moves of
// further principals count only in the overall total.
const maxMovingPrincipals = 10_000

// SessionMoves counts, by cause, how often sessions have moved to another proxy. The map is never
// modified once it is built, so copies of the traffic counters can share it.
type SessionMoves map[gatewayapi.MoveCause]int64

// SessionMovesOf converts the counts of session moves that a gateway has reported. An unknown cause
// counts as gatewayapi.MovedOther.
func SessionMovesOf(reported map[gatewayapi.MoveCause]int64) (all SessionMoves) {
	for cause, moves := range reported {
		if moves > 0 {
			all = all.plus(SessionMoves{KnownMoveCause(cause): moves})
		}
	}
	return all
}

// KnownMoveCause returns cause, or gatewayapi.MovedOther if this release does not know it.
func KnownMoveCause(cause gatewayapi.MoveCause) gatewayapi.MoveCause {
	if slices.Contains(gatewayapi.MoveCauses(), cause) {
		return cause
	}
	return gatewayapi.MovedOther
}

func (m SessionMoves) plus(more SessionMoves) SessionMoves {
	if len(more) == 0 {
		return m
	}
	sum := maps.Clone(more)
	for cause, moves := range m {
		sum[cause] = plus(sum[cause], moves)
	}
	return sum
}

// moveTotals counts, for each principal, how often its sessions have moved to another proxy. The
// key "" holds the total of all principals.
type moveTotals map[string]SessionMoves

func (t moveTotals) add(principal string, moves SessionMoves) {
	if len(moves) == 0 {
		return
	}
	t[""] = t[""].plus(moves)
	if own, known := t[principal]; known || len(t) <= maxMovingPrincipals {
		t[principal] = own.plus(moves)
	}
}

// SessionMoves returns the session moves of principal since the Activity was created, or the moves
// of all principals if principal is empty. The caller must not change the result.
func (a *Activity) SessionMoves(principal string) SessionMoves {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.moves[principal]
}
