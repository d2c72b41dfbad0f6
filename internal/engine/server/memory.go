package server

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (s *cooldownRoutes) listMemory(x *exchange, r *http.Request) {
	params, failure := parameters(r.URL.RawQuery, "", "since")
	if failure != nil {
		x.fail(failure)
		return
	}
	since, failure := timeParameter(params, "since")
	if failure != nil {
		x.fail(failure)
		return
	}

	s.o.Memory.Expire(s.o.Clock.Now())
	visible := namespacesWith(s.o.Fleet, x.principal.sees)
	var views []client.RememberedSite
	for _, remembered := range s.o.Memory.Sites(x.principal.observed(), since) {
		view := viewOfMemory(s.o, &remembered, &x.principal)
		if isEmpty := view.RatePerExit == "" && len(view.Refused) == 0; visible[view.Namespace] && !isEmpty {
			views = append(views, view)
		}
	}
	s.lists.write(x, r, "sites", min(len(views), maxLimit), func(i int) any { return &views[i] }, "")
}

// viewOfMemory leaves out the proxies that are gone or that the principal may not see.
func viewOfMemory(o *Options, m *sitememory.Site, principal *Principal) client.RememberedSite {
	view := client.RememberedSite{Namespace: m.Namespace, Target: m.Host}
	if m.RatePerExit > 0 {
		view.RatePerExit = site.RateOf(m.RatePerExit).String()
	}
	for _, r := range m.Refused {
		key, _ := parseObjectKey(r.Name)
		if p := o.Fleet.Get(key); p != nil && p.LeaseKey().ID() == r.ID && principal.sees(p) {
			view.Refused = append(view.Refused,
				client.RefusedProxy{Proxy: r.Name, Address: addressOf(p), ExitAddress: p.Exit(), At: r.At})
		}
	}
	return view
}

// addressOf returns the host and port of p, or "" if it has none yet.
func addressOf(p *fleet.Proxy) string {
	if p.Endpoint.Host == "" {
		return ""
	}
	return p.Endpoint.Address()
}
