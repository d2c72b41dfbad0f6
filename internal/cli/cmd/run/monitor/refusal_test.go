package monitor

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

func TestMonitor_NamesARefusalOnlyWhileRequestsWaitForItsSite(t *testing.T) {
	const advice = "a usable exit; the proxies refuse shop.test with status 402; epx check LIST https://shop.test/"
	for awaited, want := range map[string]bool{"shop.test": true, "other.test": false} {
		synctest.Test(t, func(t *testing.T) {
			state := runapi.State{WaitingFor: []string{awaited}, ProxyRefusal: runapi.ProxyRefusal{Host: "shop.test", Status: 402}}
			var m Monitor
			var said string
			stop := m.Start(t.Context(), Options{
				State:          func() runapi.State { return state },
				WorkingProxies: func(context.Context) int { return 1 },
				WasSignaled:    func() bool { return false },
				NeedsSession:   func(context.Context) string { return "" },
				WhyWaiting:     func(context.Context) string { return "1 request waits for a usable exit" },
				Say:            func(line string) { said += line },
			})

			m.Observe(clientevent.BeganRequest)
			<-time.After(2 * firstNotice)
			stop()
			if strings.Contains(said, advice) != want {
				t.Errorf("while a request waits for %s, the monitor has said %q", awaited, said)
			}
		})
	}
}
