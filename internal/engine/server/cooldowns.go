package server

import (
	"cmp"
	"net/http"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// cooldownRoutes takes the reports that start cooldowns, and lists and clears cooldowns.
type cooldownRoutes struct {
	o     *Options
	lists *listWriter
}

type cooldownView struct {
	Proxy       string `json:"proxy"`
	Address     string `json:"address,omitzero"`
	ExitAddress string `json:"exitAddress,omitzero"`
	Target      string `json:"target,omitzero"`
	Result      string `json:"result"`
	Until       string `json:"until"`
}

func (s *cooldownRoutes) listCooldowns(x *exchange, r *http.Request) {
	q, failure := parseCooldownList(r.URL.RawQuery, &x.principal)
	if failure != nil {
		x.fail(failure)
		return
	}

	page, more := s.o.Ledger.Cooldowns(q)
	next := ""
	if more {
		last := page[len(page)-1]
		next = continueAfter(last.Proxy.Key.String() + " " + last.Target)
	}

	s.lists.write(x, r, "cooldowns", len(page), func(i int) any {
		c := page[i]
		return &cooldownView{
			Proxy: c.Proxy.Key.String(), Address: addressOf(c.Proxy), ExitAddress: c.Proxy.Exit(), Target: c.Target,
			Result: string(c.Result), Until: timestamp(c.Until),
		}
	}, next)
}

func parseCooldownList(raw string, principal *Principal) (q lease.CooldownQuery, failure *apiError) {
	params, failure := parameters(raw, "", "proxy", "target", "limit", "continue")
	if failure != nil {
		return q, failure
	}

	var only types.NamespacedName
	for name, value := range params {
		var ok bool
		switch name {
		case "proxy":
			if only, ok = parseObjectKey(value); !ok {
				failure = invalid("proxy must be namespace/name")
			}
		case "target":
			q.Target, failure = value, target("target", value)
		case "continue":
			proxy, host, found := strings.Cut(position(value), " ")
			if q.AfterProxy, ok = parseObjectKey(proxy); !ok || !found {
				failure = badContinue()
			}
			q.AfterTarget = host
		}

		if failure != nil {
			return q, failure
		}
	}

	q.Keep = func(p *fleet.Proxy) bool { return (only.Name == "" || p.Key == only) && principal.sees(p) }
	q.Limit, failure = pageLimit(params)
	return q, failure
}

// clearCooldowns ends the cooldown of one proxy for one target, or all of its cooldowns when no
// target is named.
func (s *cooldownRoutes) clearCooldowns(x *exchange, r *http.Request) {
	params, failure := parameters(r.URL.RawQuery, "", "proxy", "target")
	host, given := params["target"]
	if given {
		failure = target("target", host)
	}

	if failure != nil {
		x.fail(failure)
		return
	}

	p, failure := s.named(x, "proxy", params["proxy"])
	if failure != nil {
		x.fail(failure)
		return
	}

	if given {
		s.forgetRates(host, p.Key.String(), map[string]bool{p.Key.Namespace: true})
	} else {
		s.o.Memory.ForgetProxy(p.Key.String())
	}
	x.doneOnceApplied(r, s.o.Ledger, s.o.Ledger.ClearCooldowns(r.Context(), p.LeaseKey(), host))
}

// clearTarget ends the cooldowns for one target on every proxy that the principal may see, and
// forgets its learned rate in their namespaces.
func (s *cooldownRoutes) clearTarget(x *exchange, r *http.Request) {
	host := r.PathValue("target")
	params, failure := parameters(r.URL.RawQuery, "", "namespace")
	only, given := params["namespace"]
	if given {
		failure = namespace("namespace", only)
	}

	if failure = cmp.Or(failure, target("target", host)); failure != nil {
		x.fail(failure)
		return
	}

	keep := func(p *fleet.Proxy) bool { return (only == "" || p.Key.Namespace == only) && x.principal.sees(p) }
	s.forgetRates(host, "", namespacesWith(s.o.Fleet, keep))
	x.doneOnceApplied(r, s.o.Ledger, s.o.Ledger.ClearTarget(r.Context(), host, keep))
}

// forgetRates drops the learned request rates for the site of host in the given namespaces. That
// includes the rates for its sections (path prefixes) and its owners (single principals or credentials).
// It also drops the site's remembered rate, and its remembered refusal of proxy, or of all if that is empty.
func (s *cooldownRoutes) forgetRates(host, proxy string, namespaces map[string]bool) {
	index := s.o.Sites.Index()
	s.o.Memory.Forget(proxy, func(namespace, other string) bool {
		return namespaces[namespace] && index.Find(namespace, other).Key == index.Find(namespace, host).Key
	})
	s.o.Pace.Forget(func(key pace.Key, _ string) bool {
		if sectionHost, _, ok := site.ParseSectionKey(key.Site); ok {
			key.Site = index.Find(key.Namespace, sectionHost).Key
		} else if siteKey, ok := site.ParseOwnerKey(key.Site); ok {
			key.Site = siteKey
		}
		return namespaces[key.Namespace] && key.Site == index.Find(key.Namespace, host).Key
	})
}

// named parses value as namespace/name, and returns that proxy if the principal may see it. field
// is the name of the value in error messages.
func (s *cooldownRoutes) named(x *exchange, field, value string) (*fleet.Proxy, *apiError) {
	key, ok := parseObjectKey(value)
	if !ok {
		return nil, invalid("%s must be namespace/name", field)
	}
	return visibleProxy(s.o.Fleet, &x.principal, key)
}
