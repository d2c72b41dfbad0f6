package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestClient_ListsEveryLeaseOnceAcrossPages(t *testing.T) {
	r := newRig(t)
	r.put("a", unlimited)
	want := map[string]string{}
	for i := range 3*250 + 1 { // a page has 250
		l, err := r.ledger.Acquire(t.Context(), lease.Request{Target: fmt.Sprint("site", i), TTL: time.Minute, Principal: "default"})
		must(t, err)
		want[l.ID] = l.Target
	}

	for l, err := range r.client().Leases(t.Context()) {
		must(t, err)
		if want[l.ID] != l.Target || l.Proxy.Name != "a" || l.Proxy.Auth != nil {
			t.Fatalf("unexpected or repeated: %+v", l)
		}
		delete(want, l.ID)
	}
	if len(want) > 0 {
		t.Errorf("%d leases were not listed", len(want))
	}
}

func TestClient_ReportsWithACooldownAndListsIt(t *testing.T) {
	r := newRig(t)
	r.put("a")
	c := r.client()
	l := r.acquire(c, client.Request{})

	must(t, l.ReportWith(t.Context(), client.Report{Result: client.ResultRateLimited, Target: "A.example", Cooldown: 1500 * time.Millisecond}))
	must(t, c.ReportProxy(t.Context(), l.Proxy().Namespace, "a", client.Report{Result: client.ResultBanned, Target: "b.example"}))
	wantIs(t, c.ReportProxy(t.Context(), l.Proxy().Namespace, "nobody", client.Report{Result: client.ResultBanned}), client.ErrNotFound)

	got := ""
	for cooldown, err := range c.Cooldowns(t.Context(), client.CooldownOptions{}) {
		must(t, err)
		got += fmt.Sprintln(cooldown.Name, cooldown.Target, cooldown.Result, cooldown.Until.Sub(r.clock.Now()))
	}
	if want := "a a.example rate_limited 2s\na b.example banned 10m0s\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
