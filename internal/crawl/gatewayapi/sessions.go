package gatewayapi

// MovedField is the header field that tells a client that its session has moved. Its value is a
// MoveCause.
const MovedField = "X-Egress-Moved"

// MoveCause says why a session has left its exit.
type MoveCause string

// These are the causes for which a session can leave its exit.
const (
	// MovedBroken means that the exit has failed its health check, or has repeatedly failed to connect.
	MovedBroken MoveCause = "broken"
	// MovedGone means that the proxy was deleted or replaced.
	MovedGone MoveCause = "gone"
	// MovedDraining means that the proxy is about to be deleted or replaced.
	MovedDraining MoveCause = "draining"
	// MovedExpired means that the vendor no longer keeps the address.
	MovedExpired MoveCause = "expired"
	// MovedRejected means that the site has rejected the exit.
	MovedRejected MoveCause = "rejected"
	// MovedCooldown means that the exit is in cooldown for the site.
	MovedCooldown MoveCause = "cooldown"
	// MovedBudget means that a Budget which covers the proxy is spent.
	MovedBudget MoveCause = "budget"
	// MovedOther is for any other cause, such as a changed token, and for a move whose cause only
	// another gateway knows.
	MovedOther MoveCause = "other"
)

// MoveCauses returns all causes.
func MoveCauses() []MoveCause {
	return []MoveCause{
		MovedBroken, MovedGone, MovedDraining, MovedExpired, MovedRejected,
		MovedCooldown, MovedBudget, MovedOther,
	}
}
