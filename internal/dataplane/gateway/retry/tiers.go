package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// tiers says which tiers the further tries of a request may use.
type tiers struct {
	// floor and dearer are as in exits.Tiers.
	floor  policy.Tier
	dearer policy.Tiers
	// movedUpFrom is the tier that the request has last left.
	movedUpFrom policy.Tier
}

// moveUp keeps further tries above that tier.
func (t *tiers) moveUp(from policy.Tier) {
	t.movedUpFrom = from
	t.floor = from + 1
}

// moveDown undoes moveUp, and keeps further tries out of the higher tiers.
func (t *tiers) moveDown() {
	t.returnToLowest()
	t.stayAtOrBelow(t.movedUpFrom)
}

func (t *tiers) returnToLowest() { t.floor = 0 }

func (t *tiers) stayAtOrBelow(tier policy.Tier) { t.dearer = policy.Above(tier) }
