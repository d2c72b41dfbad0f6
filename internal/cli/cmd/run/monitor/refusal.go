package monitor

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// RefusalAdvice names the site that the proxies have refused last. It returns "" if there is none,
// or if that site has responded since.
func (m *Monitor) RefusalAdvice() string { return describeRefusal(m.o.State().ProxyRefusal) }

// awaitedRefusal is like RefusalAdvice, but returns "" unless requests wait for that site.
func (m *Monitor) awaitedRefusal() string {
	state := m.o.State()
	if !slices.Contains(state.WaitingFor, state.ProxyRefusal.Host) {
		return ""
	}
	return describeRefusal(state.ProxyRefusal)
}

func describeRefusal(r runapi.ProxyRefusal) string {
	if r.Host == "" {
		return ""
	}
	return diagnosis.ProxyRefusal(r.Host, r.Status)
}
