package server

import (
	"net/http"
	"time"
)

type statusView struct {
	LeaseStore *leaseStoreView `json:"leaseStore,omitzero"`
}

type leaseStoreView struct {
	Available bool      `json:"available"`
	LostAt    time.Time `json:"lostAt,omitzero"`
}

func (s *Server) getStatus(x *exchange, _ *http.Request) {
	var view statusView
	if store := s.o.Ledger.Stats().Store; store != nil {
		view.LeaseStore = &leaseStoreView{Available: store.Up, LostAt: store.LostAt.UTC()}
	}
	x.json(http.StatusOK, view)
}
