package compare

import (
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// Question is what was compared.
type Question struct {
	// URL is fit to be shown, and Host is canonical.
	URL, Host string
	TLS       bool
	// Partial says that the principal has proxies that were left out.
	Partial bool
	// Served says that the site has served inspected requests of the principal, so it accepts their
	// handshake.
	Served bool
	// RefusesExits says that the site is also refusing pages which have worked, according to the
	// gateway.
	RefusesExits bool
	// Installation says how the user changes a Site.
	Installation diagnosis.Installation
	// Home is the namespace that commands need not name.
	Home string
}

// Decide returns what the responses of the groups mean. It does no I/O and does not change its
// arguments.
func Decide(q Question, groups []Group) Report {
	r := Report{URL: q.URL, Groups: slices.Clone(groups)}
	served := false
	for i := range r.Groups {
		g := &r.Groups[i]
		g.Finding = findingOf(g, q.TLS)
		g.Scope = scopeOf(g)
		served = served || g.serves()
	}

	dependsOnAddress := served || q.RefusesExits
	for i := range r.Groups {
		g := &r.Groups[i]
		if g.Finding == ForbidsURL && dependsOnAddress {
			g.Finding = BlocksGroup // Many sites serve their home page to addresses that they block.
		}
		if g.Finding == NoResponse {
			g.Reason = g.failure().Message
		}
	}

	r.Finding = NoResponse
	// The first is the one that costs the most pages or money if it is overlooked.
	for _, f := range []Finding{
		BlocksHandshake, ForbidsURL, BlocksGroup, BlocksSomeExits, RateLimited, NoPage, InCooldown, Works,
	} {
		if len(r.having(f)) > 0 {
			r.Finding = f
			break
		}
	}

	if len(r.having(BlocksGroup)) == len(r.Groups) && r.Finding == BlocksGroup && !q.Partial {
		r.Finding = BlocksEveryone
	}
	r.explain(q)
	return r
}

// tally counts responses by their result.
type tally map[site.Result]int

func findingOf(g *Group, overTLS bool) Finding {
	inspected, uninspected, all := tally{}, tally{}, tally{}
	refusedHandshakes, normalControls := 0, 0
	for _, e := range g.Exits {
		inspected[e.Inspected.Result]++
		uninspected[e.Uninspected.Result]++
		all[e.Inspected.Result]++
		all[e.Uninspected.Result]++
		if e.refusesInspection() {
			refusedHandshakes++
		}

		// The gateway's own controls are pages that have worked, which is better evidence than the
		// home page.
		if e.Control.Result == site.OK && !e.Banned && !g.Blocked {
			normalControls++
		}
	}

	switch {
	case g.needsInspection():
		return g.withoutBlock()
	case overTLS && inspected[site.OK] == 0 && refusedHandshakes > uninspected[site.Banned]:
		return BlocksHandshake
	case all[site.Banned] > 0 && all[site.OK]+all[site.RateLimited] == 0:
		if normalControls > 0 {
			return ForbidsURL
		}
		return BlocksGroup
	case all[site.Banned] > 0:
		return BlocksSomeExits
	case all[site.RateLimited] > 0:
		return RateLimited
	case all[site.OK] > 0 && g.LearnedRate != "":
		return RateLimited // A few requests need not meet the limit, but the crawl has.
	case all[site.OK] > 0:
		return g.withoutBlock()
	}
	return NoResponse
}

// needsInspection reports whether the site serves only inspected requests. One exit cannot show
// that, because its ban may just have begun.
func (g *Group) needsInspection() bool {
	differs := func(e Exit) bool { return e.Inspected.Result != site.OK || e.Uninspected.Result != site.Banned }
	return len(g.Exits) > 1 && !slices.ContainsFunc(g.Exits, differs)
}

// usedUp reports whether every exit of the group is banned, although the gateway has not found that
// the site blocks its new addresses. Sample chooses an exit without a ban if there is one.
func (g *Group) usedUp() bool {
	return !g.Blocked && !slices.ContainsFunc(g.Exits, func(e Exit) bool { return !e.Banned })
}

// refusesInspection reports whether the site has served the URL through a tunnel, and turned the
// inspected request away.
func (e Exit) refusesInspection() bool {
	return e.Uninspected.Result == site.OK && e.Inspected.refused()
}

// needsHTTP2 reports whether the site has rejected HTTP/1.1 as such.
func (r Response) needsHTTP2() bool {
	return r.Error == "http2_required" || r.Status == http.StatusHTTPVersionNotSupported
}

// refused reports whether the site has turned a request away. Some sites end a handshake that they
// dislike, or never respond after it.
func (r Response) refused() bool {
	return r.Result == site.Banned || r.needsHTTP2() ||
		slices.Contains([]string{"tls_protocol_error", "connection_terminated", "http_response_timeout"}, r.Error)
}

// serves reports whether the site serves the URL to some exits of the group, at some rate.
func (g *Group) serves() bool {
	if g.Finding == NoPage {
		return slices.ContainsFunc(g.responses(), Response.isPage)
	}
	return slices.Contains([]Finding{Works, InCooldown, BlocksSomeExits, RateLimited, BlocksHandshake}, g.Finding)
}

// failure returns the first failure of the group. It prefers one with a code, because the gateway
// explains those.
func (g *Group) failure() Response {
	first := Response{Message: g.unavailable}
	for _, r := range g.responses() {
		if r.Error != "" {
			return r
		}
		if first.Message == "" {
			first = r
		}
	}
	return first
}

func (r *Report) having(f Finding) []Group {
	return slices.DeleteFunc(slices.Clone(r.Groups), func(g Group) bool { return g.Finding != f })
}
