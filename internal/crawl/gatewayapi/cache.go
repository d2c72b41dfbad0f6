package gatewayapi

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"

// CacheUse says what the cache has saved, and what it would have saved clients that do not use it.
// The byte counts cover only bodies.
type CacheUse struct {
	// Hits counts the requests that the cache has served. Only the hits that needed a revalidation
	// are also counted in the usage's connections and results.
	Hits       int64        `json:"hits"`
	SavedBytes int64        `json:"savedBytes"`
	SavedCost  money.Amount `json:"savedCost"`
	// AvoidableBytes and AvoidableCost are what the cache would have saved clients that do not use
	// it. They count only inspected requests through proxies with a price for traffic.
	AvoidableBytes int64        `json:"avoidableBytes"`
	AvoidableCost  money.Amount `json:"avoidableCost"`
}

// Add adds more to u.
func (u *CacheUse) Add(more CacheUse) {
	u.Hits += more.Hits
	u.SavedBytes += more.SavedBytes
	u.SavedCost = u.SavedCost.Plus(more.SavedCost)
	u.AvoidableBytes += more.AvoidableBytes
	u.AvoidableCost = u.AvoidableCost.Plus(more.AvoidableCost)
}
