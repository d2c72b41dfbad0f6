package gateway

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// pinPrefix begins the word of a user name that sends each request once, through one proxy and whatever is held against that. It is for
// finding out how a site treats the proxy, so the responses teach the gateway nothing. The word has no =, because that would be a selector.
const pinPrefix = "pin/"

func (p *parameters) setPin(name string) *failure {
	namespace, proxy, _ := strings.Cut(name, "/")
	switch {
	case p.pin != "":
		return invalidParameter("pin", "appears twice")
	case len(content.IsDNS1123Label(namespace))+len(content.IsDNS1123Subdomain(proxy)) > 0:
		return invalidParameter("pin", "must have the form pin/NAMESPACE/NAME")
	}
	p.pin = name
	return nil
}

// pinnedLocked uses the proxy that r is pinned to, rejects r, or says to ask for a lease on it.
func (g *Gateway) pinnedLocked(r *route, now time.Time) choice {
	p := g.proxies[r.pin]
	switch {
	case p == nil || !g.sees(r.client, p) || !r.wants(p):
		return rejectWith(pinUnknown)
	case !p.spec.Available:
		return rejectWith(pinUnavailable)
	case !g.siteAllows(p, r.host):
		return rejectWith(aboveMaxTier)
	case !r.affordsLocked(p, now):
		return g.unpaidLocked(p.closedPurse(r.principal, now), now)
	case p.capped:
		return choice{action: ask}
	}
	return useTry(g.beginLocked(r, p, nil, now))
}

// reviewPinned is Review for a pinned request whose response has been classified.
func (r *route) reviewPinned() forwardproxy.Review {
	r.deliver()
	fields := r.page.fields()
	if rule := r.page.verdict.Rule; rule != "" {
		fields += "X-Egress-Rule: " + rule + "\r\n"
	}
	return forwardproxy.Review{Fields: fields}
}

// cooldownFor is cooldownOn for the client c, which no cooldown stops if it is pinned.
func (v *view) cooldownFor(c *client, o outlet, host string, now time.Time) policy.Cooldown {
	if c.pin != "" {
		return policy.Cooldown{}
	}
	return v.cooldownOn(o, host, now)
}
