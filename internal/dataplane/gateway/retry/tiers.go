package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// tierMove is the last move of a request to a higher tier.
type tierMove struct {
	from policy.Tier
	// forFailures says that the request has left that tier because it got no response there.
	forFailures bool
}

// moveUp restricts the request's further tries to the tiers above the tier of e.
func (h *history) moveUp(e *Event) {
	h.lastMove = tierMove{from: e.Tier, forFailures: e.Kind == Failed}
	h.Tiers.Floor = e.Tier + 1
}

// afterServerError undoes a move to a higher tier that was made because connections failed. A
// server error shows that the site itself is in trouble, so no tier does better, and the page would
// be fetched through the more expensive tier once the site is back.
func (h *history) afterServerError() {
	if h.lastMove.forFailures {
		h.returnToLowest()
	}
}

// moveDown undoes moveUp, and keeps further tries out of the higher tiers.
func (h *history) moveDown() {
	h.returnToLowest()
	h.stayAtOrBelow(h.lastMove.from)
}

func (h *history) returnToLowest() { h.Tiers.Floor = 0 }

func (h *history) stayAtOrBelow(tier policy.Tier) { h.Tiers.Dearer = policy.Above(tier) }
