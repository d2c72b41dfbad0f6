package tries

import (
	"slices"
	"time"
)

// HoldLeft returns for how long a body may be held whose head has just arrived, if its client has waited so long and its principal has that
// holdTime. The hold crosses none of the timeouts that clients commonly have. The result can be negative.
func HoldLeft(holdTime, waited time.Duration) time.Duration {
	switch next, _ := slices.BinarySearch(usualTimeouts, waited); next {
	case 0:
		return holdTime - waited
	case len(usualTimeouts):
		return holdTime
	default:
		return min(holdTime, usualTimeouts[next]-timeoutMargin-waited)
	}
}
