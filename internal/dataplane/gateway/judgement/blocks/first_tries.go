package blocks

import "math"

// firstTries counts how the very first try of each exit of a group has ended. Some sites refuse
// most of a vendor's addresses and serve the others, so a run of refused IDs says something about
// the group only if it is unusually long.
type firstTries struct {
	// inARow counts the rejected first tries since a first try was last served.
	inARow int
	// served counts the first tries that were served. Older tries count for less.
	served float64
	// afterRejection counts the served first tries that have ended a run of rejections.
	afterRejection float64
}

func (f *firstTries) addServed() {
	const decay = 0.98
	f.served = decay*f.served + 1
	f.afterRejection *= decay
	if f.inARow > 0 {
		f.afterRejection++
	}
	f.inARow = 0
}

// runIsUsual reports whether chance explains the present run of exits whose first try was rejected. Each
// earlier run counts once, and the first not at all, so that an outage does not make long runs usual.
func (f *firstTries) runIsUsual() bool {
	const (
		// mostRefused bounds the estimated share of addresses that a site refuses, so that every
		// run of refused first tries counts as unusual once it is long enough.
		mostRefused = 0.85
		// unlikely is the probability below which chance does not explain a run of rejected first tries.
		unlikely = 0.01
	)

	refused := min(max(f.afterRejection-1, 0)/max(f.served, 1), mostRefused)
	return math.Pow(refused, float64(max(f.inARow, 1))) > unlikely
}

// expectsRejectionOf reports whether x is a new ID that the site has rejected as it rejects many
// other IDs.
func (g *group) expectsRejectionOf(x *exit) bool {
	return x.Rotating && !x.served && g.firstTries.runIsUsual()
}
