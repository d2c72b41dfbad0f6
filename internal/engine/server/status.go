package server

import (
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// statusView is the response of /v1/status, which the client reads in parts.
type statusView struct {
	client.Status
	client.ClusterStatus
	Unreadable    []client.UnreadableKind `json:"unreadable,omitempty"`
	BlockedGroups []client.BlockedGroup   `json:"blockedGroups,omitempty"`

	// client.SiteStatus has these fields too, but writes its empty lists, as epx status needs.
	Findings      []client.SiteFinding     `json:"findings,omitempty"`
	Waiting       []client.WaitingRequests `json:"waiting,omitempty"`
	ProxyFindings []client.ProxyFinding    `json:"proxyFindings,omitempty"`
	SessionMoves  map[string]int64         `json:"sessionMoves,omitempty"`
}

func (s *trafficRoutes) getStatus(x *exchange, r *http.Request) {
	view := statusView{
		LeadingSince: s.o.LeadingSince().UTC().Truncate(time.Second), Gateways: s.presence.view(),
		CutOffSince: s.o.CutOffSince().UTC().Truncate(time.Second), Unreadable: s.unreadableFor(&x.principal),
	}
	if s.o.Cluster != nil {
		s.o.Cluster.describe(r.Context(), &x.principal, &view.ClusterStatus)
	}
	view.WithoutPools = s.o.WithoutPools
	view.ClockAheadSeconds = int64(s.o.ClockLead() / time.Second)
	if store := s.o.Ledger.Stats().Store; store != nil {
		view.LeaseStore = &client.LeaseStoreStatus{
			Available:      store.Up,
			LostAt:         store.LostAt.UTC(),
			EvictionPolicy: store.EvictionPolicy,
		}
	}

	states := s.siteStatesOf(&x.principal)
	view.BlockedGroups = firstOf(states.blocks, maxLimit)
	view.Findings = firstOf(slices.Concat(states.aboutCrawls, states.findings), maxLimit)
	view.Waiting = firstOf(states.waiting, maxLimit)
	view.ProxyFindings = firstOf(s.findings.aboutProxies(s.o.Fleet, &x.principal, states.now), maxLimit)
	view.SessionMoves = movesViewOf(s.o.Activity.SessionMoves(x.principal.observed()))
	x.json(http.StatusOK, view)
}

// unreadableFor returns the kinds of object that the operator cannot read. Only an observer gets
// the error texts, because they can name objects of any namespace.
func (s *trafficRoutes) unreadableFor(pr *Principal) []client.UnreadableKind {
	var kinds []client.UnreadableKind
	for _, kind := range s.o.Unreadable() {
		kind.Since = kind.Since.UTC().Truncate(time.Second)
		if !pr.Observer {
			kind.Error = ""
		}
		kinds = append(kinds, kind)
	}
	return kinds
}
