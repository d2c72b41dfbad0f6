package judgement

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// responseValidity is for how long a response shows that a group of proxies can reach hosts.
	responseValidity = time.Minute
	// maxUnreached is how many hosts in a row a group of proxies must fail to reach before the
	// proxies are a likelier cause than links to dead hosts.
	maxUnreached = 4
)

// groupReach says whether a group of proxies reaches sites. A vendor's proxies usually fail together.
type groupReach struct {
	// responded is when a site last responded through the group.
	responded time.Time
	// unreached has the hosts that the group has failed to reach since the last response.
	unreached []string
}

func (h *Health) noteResponse(sub *Subject, now time.Time) {
	g := h.byGroup[sub.GroupKey]
	if g == nil {
		g = &groupReach{}
		h.byGroup[sub.GroupKey] = g
	}
	*g = groupReach{responded: now}
	delete(h.doubted, sub.Spec.Name)
}

// Unreached notes that the proxy of sub has failed in a way that can also mean that the host is
// down. It reports whether the proxy's group still serves other hosts: a site has recently
// responded through the group, and fewer than maxUnreached hosts have failed since then.
func (h *Health) Unreached(sub *Subject, now time.Time) (servesOthers bool) {
	g := h.byGroup[sub.GroupKey]
	if g == nil {
		return false
	}
	if len(g.unreached) < maxUnreached && !slices.Contains(g.unreached, sub.Host) {
		g.unreached = append(g.unreached, strings.Clone(sub.Host))
	}
	return len(g.unreached) < maxUnreached && now.Sub(g.responded) < responseValidity
}

// Doubt asks the operator whether the proxy of sub still works, unless a site responds through it
// before the next report.
func (h *Health) Doubt(sub *Subject) { h.doubted[sub.Spec.Name] = struct{}{} }

func (h *Health) sweep(now time.Time) {
	maps.DeleteFunc(h.byGroup, func(_ string, g *groupReach) bool { return now.Sub(g.responded) >= responseValidity })
}

// ExcuseUnhealthy keeps the failures of the proxies that an update from the operator marks as
// unhealthy from counting as evidence about sites.
func (s *Store) ExcuseUnhealthy(proxies []gatewayapi.Proxy, now time.Time) {
	unhealthy := map[string]bool{}
	for i := range proxies {
		if proxies[i].Unhealthy {
			unhealthy[proxies[i].ID] = true
		}
	}

	if len(unhealthy) > 0 {
		s.Sites.known.Excuse(unhealthy, now)
	}
}
