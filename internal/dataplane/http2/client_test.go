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
