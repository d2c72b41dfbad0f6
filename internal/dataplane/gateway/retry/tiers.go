package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// tiers says which tiers the further tries of a request may use.
type tiers struct {
	// floor is the lowest tier that the request may use, as in exits.Tiers.
	floor policy.Tier
	// dearer is the set of more expensive tiers of proxies that the request must not use, as in
	// exits.Tiers.
	dearer policy.Tiers
	// movedUpFrom is the tier that the request has most recently left for a higher tier.
	movedUpFrom policy.Tier
	// forFailures says that the request has left the tier of proxies in movedUpFrom because it got
	// no response there.
	forFailures bool
}

// moveUp restricts the request's further tries to the tiers above the tier of e.
func (t *tiers) moveUp(e *Event) {
	t.movedUpFrom = e.Tier
	t.forFailures = e.Kind == Failed
	t.floor = e.Tier + 1
}

// afterServerError undoes a move to a higher tier that was made because connections failed. A
// server error shows that the site itself is in trouble, so no tier does better, and the page would
// be fetched through the more expensive tier once the site is back.
func (t *tiers) afterServerError() {
	if t.forFailures {
		t.returnToLowest()
	}
}

// moveDown undoes moveUp, and keeps further tries out of the higher tiers.
func (t *tiers) moveDown() {
	t.returnToLowest()
	t.stayAtOrBelow(t.movedUpFrom)
}

func (t *tiers) returnToLowest() { t.floor = 0 }

func (t *tiers) stayAtOrBelow(tier policy.Tier) { t.dearer = policy.Above(tier) }
