package server

import (
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func (s *publicAPI) listProxies(x *exchange, r *http.Request) {
	q, failure := parseList(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}

	wanted := lease.Query{Selector: q.selector}
	if q.namespace != "" {
		wanted.Namespaces = []string{q.namespace}
	}

	var page []*fleet.Proxy
	var more bool
	if x.principal.admits(&wanted) {
		page, more = s.o.Fleet.Page(q.after, wanted.Selector, q.limit, func(p *fleet.Proxy) bool {
			return (len(wanted.Namespaces) == 0 || slices.Contains(wanted.Namespaces, p.Key.Namespace)) &&
				(q.healthy == nil || healthy(p) == *q.healthy) && x.principal.sees(p)
		})
	}

	next := ""
	if more {
		next = continueAfter(page[len(page)-1].Key.String())
	}

	live, open := s.o.Ledger.LiveOnEach(page), s.o.Ledger.OpenOnEach(page)
	var v proxyView
	s.lists.write(x, r, "proxies", len(page), func(i int) any {
		v = listedProxy(page[i], live[i], open[i])
		return &v
	}, next)
}

func (s *publicAPI) getProxy(x *exchange, r *http.Request) {
	p, failure := visibleProxy(s.o.Fleet, &x.principal, types.NamespacedName{
		Namespace: r.PathValue("namespace"),
		Name:      r.PathValue("name"),
	})
	if failure != nil {
		x.fail(failure)
		return
	}
	v := listedProxy(p, s.o.Ledger.LiveOn(p.LeaseKey()), s.o.Ledger.OpenOnEach([]*fleet.Proxy{p})[0])
	x.json(http.StatusOK, &v)
}

// visibleProxy returns the proxy under key if the principal may see it.
func visibleProxy(proxies *fleet.Store, principal *Principal, key types.NamespacedName) (*fleet.Proxy, *apiError) {
	p := proxies.Get(key)
	if p == nil || !principal.sees(p) {
		return nil, noSuchProxy()
	}
	return p, nil
}
