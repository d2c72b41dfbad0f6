package server

import (
	"encoding/json/jsontext"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

type statusView struct {
	LeadingSince  time.Time          `json:"leadingSince"`
	CutOffSince   time.Time          `json:"cutOffSince,omitzero"`
	Unreadable    []UnreadableKind   `json:"unreadable,omitempty"`
	WithoutPools  bool               `json:"withoutPools,omitzero"`
	ClockAhead    int64              `json:"clockAheadSeconds,omitzero"`
	Gateways      *gatewaysView      `json:"gateways,omitzero"`
	LeaseStore    *leaseStoreView    `json:"leaseStore,omitzero"`
	BlockedGroups []blockedGroupView `json:"blockedGroups,omitempty"`
	Findings      []siteFindingView  `json:"findings,omitempty"`
	Waiting       []waitingView      `json:"waiting,omitempty"`
	ProxyFindings []proxyFindingView `json:"proxyFindings,omitempty"`
	SessionMoves  usage.SessionMoves `json:"sessionMoves,omitempty"`

	Pools          []jsontext.Value `json:"pools,omitempty"`
	Providers      []jsontext.Value `json:"providers,omitempty"`
	RejectedWrites []RejectedWrite  `json:"rejectedWrites,omitempty"`
}

// UnreadableKind is a kind of object that the operator cannot read from the Kubernetes API server.
type UnreadableKind struct {
	Kind  string    `json:"kind"`
	Since time.Time `json:"since"`
	// Effect says what the operator does not do while the kind is unreadable.
	Effect string `json:"effect"`
	Error  string `json:"error,omitempty"`
}

type blockedGroupView struct {
	Namespace   string `json:"namespace"`
	Group       string `json:"group"`
	Target      string `json:"target"`
	NextTrialAt string `json:"nextTrialAt"`
	NeverServed bool   `json:"neverServed,omitzero"`
	ByVendor    bool   `json:"byVendor,omitzero"`
}

type leaseStoreView struct {
	Available      bool      `json:"available"`
	LostAt         time.Time `json:"lostAt,omitzero"`
	EvictionPolicy string    `json:"evictionPolicy,omitempty"`
}

func (s *trafficRoutes) getStatus(x *exchange, r *http.Request) {
	view := statusView{LeadingSince: s.o.LeadingSince().UTC().Truncate(time.Second), Gateways: s.presence.view()}
	view.CutOffSince = s.o.CutOffSince().UTC().Truncate(time.Second)
	view.Unreadable = s.unreadableFor(&x.principal)
	if s.o.Cluster != nil {
		s.o.Cluster.describe(r.Context(), &x.principal, &view)
	}
	view.WithoutPools = s.o.WithoutPools
	view.ClockAhead = int64(s.o.ClockLead() / time.Second)
	if store := s.o.Ledger.Stats().Store; store != nil {
		view.LeaseStore = &leaseStoreView{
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
	view.SessionMoves = s.o.Activity.SessionMoves(x.principal.observed())
	x.json(http.StatusOK, view)
}

// unreadableFor returns the kinds of object that the operator cannot read. Only an observer gets
// the error texts, because they can name objects of any namespace.
func (s *trafficRoutes) unreadableFor(pr *Principal) []UnreadableKind {
	var kinds []UnreadableKind
	for _, kind := range s.o.Unreadable() {
		kind.Since = kind.Since.UTC().Truncate(time.Second)
		if !pr.Observer {
			kind.Error = ""
		}
		kinds = append(kinds, kind)
	}
	return kinds
}
