package server

import (
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
)

// publicAPI serves the routes of openapi.json, which crawlers and epx call. Each group of routes
// that has several handlers and helpers is a type of its own.
type publicAPI struct {
	o          *Options
	auth       *authenticator
	lists      *listWriter
	middleware *middleware
	leases     *leaseRoutes
	cooldowns  *cooldownRoutes
	traffic    *trafficRoutes
	// serve is the handler of all routes, wrapped in the middleware.
	serve handler
}

func newPublicAPI(o *Options, auth *authenticator, gateways *gatewayProtocol) *publicAPI {
	lists := newListWriter(o.WriteTimeout)
	s := &publicAPI{
		o: o, auth: auth, lists: lists,
		middleware: &middleware{o: o, auth: auth},
		leases:     &leaseRoutes{o: o, auth: auth, lists: lists},
		cooldowns:  &cooldownRoutes{o: o, lists: lists},
		traffic: &trafficRoutes{
			o: o, lists: lists, findings: gateways.findings, presence: gateways.presence, recent: gateways.recent,
			reports: newUsageReports(), summaries: newSlotLimiter(maxSummaries),
		},
	}

	s.serve = s.middleware.wrap(s.routes())
	return s
}

// methods has the handlers of one path, by HTTP method.
type methods map[string]handler

func (s *publicAPI) table() map[string]methods {
	return map[string]methods{
		healthzPath:                      {http.MethodGet: healthz},
		openapiPath:                      {http.MethodGet: plain(getContract)},
		"/v1/proxies":                    {http.MethodGet: bodyless(s.listProxies)},
		"/v1/proxies/{namespace}/{name}": {http.MethodGet: plain(s.getProxy)},
		"/v1/leases": {
			http.MethodGet:  bodyless(s.leases.listLeases),
			http.MethodPost: s.leases.acquireLease,
		},
		"/v1/leases/{id}": {
			http.MethodGet:    plain(s.leases.getLease),
			http.MethodDelete: plain(s.leases.releaseLease),
		},
		"/v1/leases/{id}/renew":  {http.MethodPost: s.leases.renewLease},
		"/v1/leases/{id}/report": {http.MethodPost: s.cooldowns.reportLease},
		"/v1/sessions/{id}": {
			http.MethodGet:    plain(s.leases.ofSession(s.leases.getLease)),
			http.MethodDelete: plain(s.leases.endSession),
		},
		"/v1/sessions/{id}/report":   {http.MethodPost: s.cooldowns.reportSession},
		"/v1/access":                 {http.MethodGet: plain(s.getAccess)},
		"/v1/status":                 {http.MethodGet: plain(s.traffic.getStatus)},
		"/v1/providers/{name}/check": {http.MethodGet: bodyless(s.checkProvider)},
		"/v1/activity":               {http.MethodGet: bodyless(s.traffic.listActivity)},
		"/v1/standings":              {http.MethodGet: bodyless(s.traffic.listStandings)},
		"/v1/holders":                {http.MethodGet: bodyless(s.leases.listHolders)},
		"/v1/requests":               {http.MethodGet: bodyless(s.traffic.listRequests)},
		"/v1/sites":                  {http.MethodGet: bodyless(s.listSites)},
		"/v1/budgets":                {http.MethodGet: bodyless(s.listBudgets)},
		"/v1/usage":                  {http.MethodGet: bodyless(s.traffic.listUsage)},
		"/v1/memory":                 {http.MethodGet: bodyless(s.cooldowns.listMemory)},
		"/v1/cooldowns": {
			http.MethodGet:    bodyless(s.cooldowns.listCooldowns),
			http.MethodPost:   s.cooldowns.reportProxy,
			http.MethodDelete: bodyless(s.cooldowns.clearCooldowns),
		},
		"/v1/targets/{target}/cooldowns": {http.MethodDelete: bodyless(s.cooldowns.clearTarget)},
	}
}

// routes returns a handler that dispatches by path first and by method second, so that 404 and 405
// are the API's own error responses.
func (s *publicAPI) routes() handler {
	mux := http.NewServeMux()
	for pattern, m := range s.table() {
		standby := strings.HasPrefix(pattern, "/v1/")
		allow := m.allow()
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			x := w.(*exchange) //nolint:forcetypeassert // the mux gets nothing else, below
			x.route = pattern
			h := m.handler(r.Method)
			switch {
			case h == nil:
				x.Header().Set("Allow", allow)
				x.fail(&apiError{
					http.StatusMethodNotAllowed, "method_not_allowed",
					"this path supports only these methods: " + allow,
				})
			case standby && !s.o.Leading():
				x.fail(notServing(s.o.Unreadable()))
				if pattern == "/v1/leases" && r.Method == http.MethodPost {
					countLeaseRequest(s.o, x, OutcomeNotLeader)
				}
			default:
				h(x, r)
			}
		})
	}

	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.(*exchange).fail(notFound("the API has no such path")) //nolint:forcetypeassert // as above
	})
	return func(x *exchange, r *http.Request) {
		// Reject a path that is not in clean form. The mux would redirect it, and clients follow
		// that redirect with a GET.
		if !clean(r.URL.Path) {
			x.fail(notFound("the API has no such path"))
			return
		}
		mux.ServeHTTP(x, r)
	}
}

func clean(p string) bool { return strings.HasPrefix(p, "/") && path.Clean(p) == p }

// handler returns the handler for method, or nil. HEAD uses the handler of GET, and net/http omits
// the body.
func (m methods) handler(method string) handler {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	return m[method]
}

func (m methods) allow() string {
	names := slices.Sorted(maps.Keys(m))
	if m[http.MethodGet] != nil {
		names = append(names, http.MethodHead)
	}
	return strings.Join(names, ", ")
}

func healthz(x *exchange, _ *http.Request) {
	x.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = x.Write([]byte("ok\n"))
}
