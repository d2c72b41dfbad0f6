package http2_test

import (
	"testing"
	"testing/synctest"
)

func TestClient_ReportsTheTrafficOfAnIdleConnectionAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		send  func(*site)
		bytes int64
	}{
		"a frame that gets no answer": {func(s *site) { s.WriteWindowUpdate(0, 1) }, 13},
		"a PING and its answer":       {func(s *site) { s.WritePing(false, [8]byte{}) }, 17 + 17},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, 1<<16)
				before := s.unclaimed.Load()
				c.send(s)
				synctest.Wait()
				if got := s.unclaimed.Load() - before; got != c.bytes {
					t.Errorf("%d bytes were reported, want %d", got, c.bytes)
				}
			})
		})
	}
}

func TestClient_TakesNoFurtherRequestIfAResponseIsOverdueOnASilentConnection(t *testing.T) {
	for name, siteIsAlive := range map[string]bool{"a silent connection": false, "only a slow page": true} {
		simulate(t, name, func(t *testing.T) {
			s := newSite(t, 1<<16)
			call := s.client.Reserve()
			response := s.send(t.Context(), call)
			if siteIsAlive {
				s.WritePing(false, [8]byte{})
				synctest.Wait()
			}
			call.Overdue()
			want(t, "the connection takes further requests", s.client.Usable(), siteIsAlive)

			s.headers(1, true, ":status", "200")
			want(t, "the size of the late body", (<-response).read(), "0")
		})
	}
}
