package lease

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

func countryOf(p *fleet.Proxy) string {
	return cmp.Or(p.Attributes[policy.Country], p.ObservedCountry())
}

// pickNearby picks among the proxies that match q. Within a tier, a session that moves prefers the
// country in which sites have seen it, because many change their prices and language, or end a login,
// if a visitor changes country.
func (g *granter) pickNearby(q picker.Query, c *claim, now time.Time) (*seat, picker.Refusal) {
	var nearby *seat
	if country := g.countryToKeep(c, now); country != "" {
		nearby = g.pickIn(country, q, *c, now)
	}
	return preferUnlessCheaper(nearby, func() (*seat, picker.Refusal) { return g.pickAmong(q, c, now) })
}

// countryToKeep returns the country of the request's session. It returns "" if the request selects a
// country itself, or if the session moves because of a site, which may refuse the whole country.
func (g *granter) countryToKeep(c *claim, now time.Time) string {
	s := g.sessions.alive(c.keyName(), now)
	if s == nil || c.Session.AnyCountry || c.Selector[policy.Country] != "" {
		return ""
	}
	if isSpent := s.lease != nil && s.lease.spent; isSpent {
		return ""
	}
	if left := g.roster.seats[s.proxy]; left != nil && left.cooldownFor(c.target, now).Active() {
		return ""
	}
	return s.country
}

// pickIn returns the best proxy in country that matches q, or nil.
func (g *granter) pickIn(country string, q picker.Query, c claim, now time.Time) *seat {
	selector := map[string]string{policy.Country: country}
	maps.Copy(selector, q.Selector)
	q.Selector = selector

	for range maxPicks {
		best, _ := g.pickAmong(q, &c, now)
		if best == nil || countryOf(best.proxy) == country {
			return best
		}
		// A vendor offers the country, but uses it only for a client that selects it.
		c.Avoid = append(slices.Clip(c.Avoid), best.proxy.Key)
	}
	return nil
}
