package monitor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/runs"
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

func describeRefusal(r runs.ProxyRefusal) string {
	if r.Host == "" {
		return ""
	}

	text := "the proxies refuse " + r.Host
	if r.Status != 0 {
		text += fmt.Sprintf(" with status %d", r.Status)
	}

	host := r.Host
	if strings.Contains(host, ":") { // A URL has an IPv6 address in brackets.
		host = "[" + strings.Trim(host, "[]") + "]"
	}
	return fmt.Sprintf("%s; epx check LIST https://%s/ shows their reason", text, host)
}
