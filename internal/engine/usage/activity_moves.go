package usage

import (
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// maxMovingPrincipals bounds the principals that have a total of their own. The moves of further ones count only in the total of all.
const maxMovingPrincipals = 10_000

// SessionMoves counts the moves of sessions by their cause. A value never changes, so copies of a cell can share it.
type SessionMoves map[gatewayapi.MoveCause]int64

// SessionMovesOf converts what a gateway has reported. An unknown cause counts as gatewayapi.MovedOther.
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

// moveTotals has the moves of each principal, and those of all principals under "".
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

// SessionMoves returns the moves of principal, or of all if it is empty, since the Activity was created. The caller must not change them.
func (a *Activity) SessionMoves(principal string) SessionMoves {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.moves[principal]
}
