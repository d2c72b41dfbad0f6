package server

import (
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
)

func (s *Server) listProxies(x *exchange, r *http.Request) {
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
				(q.healthy == nil || healthy(p) == *q.healthy)
		})
	}
	next := ""
	if more {
		next = continueAfter(page[len(page)-1].Key)
	}
	s.writeList(x, r, page, next)
}

func (s *Server) getProxy(x *exchange, r *http.Request) {
	p := s.o.Fleet.Get(types.NamespacedName{Namespace: r.PathValue("namespace"), Name: r.PathValue("name")})
	if p == nil || !x.principal.sees(p) {
		x.fail(notFound("there is no such proxy"))
		return
	}
	v := viewProxy(p, s.o.Ledger.LiveOn(p.LeaseKey()))
	x.json(http.StatusOK, &v)
}
