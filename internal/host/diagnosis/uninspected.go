package diagnosis

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// uninspected says which settings of a Site do not hold for the traffic, and how to make them hold.
func (d describer) uninspected() string {
	var clauses []string
	traffic := "its traffic is not inspected"
	if d.hasInspectedRequests() {
		traffic = "some of its traffic is not inspected"
	}

	for _, site := range d.row.UnappliedSites {
		fields := slices.Clone(site.Fields)
		if i := slices.Index(fields, rateField); i >= 0 {
			fields[i] += " (a tunnel counts as one request)"
		}

		remedy := "pass --inspect to epx run or epx url"
		if site.Passthrough {
			remedy = "remove its passthrough, and " + remedy
		}

		effect := "the Site " + d.shorten(site.Namespace+"/"+site.Site) + " cannot apply " + strings.Join(fields, " or ")
		if site.Site == SiteOfRateFlags {
			effect = "--rate and --rate-per-exit count a tunnel as one request"
		}
		clauses = append(clauses, traffic+", so "+effect, remedy)
	}
	return join(clauses...)
}

const rateField = "rateLimit"

// hasInspectedRequests leaves out the gateway's own requests, because it fetches robots.txt for a
// tunnel too.
func (d describer) hasInspectedRequests() bool {
	return d.seen.OK+d.seen.Banned+d.seen.RateLimited+d.seen.ServerErrors > 0
}

// pacesOnlyTunnels reports whether a stated rate counts nothing but tunnels.
func (d describer) pacesOnlyTunnels() bool {
	return !d.hasInspectedRequests() && slices.ContainsFunc(d.row.UnappliedSites, func(site client.UnappliedSite) bool {
		return slices.Contains(site.Fields, rateField)
	})
}

// OnlyUninspected reports whether nothing is known about the site but that settings of its Site do
// not hold.
func (s Site) OnlyUninspected() bool {
	return s.uninspected != "" && s.Behaviour == "" && s.waits == "" && s.sessions == "" && !s.NeedsAttention()
}
