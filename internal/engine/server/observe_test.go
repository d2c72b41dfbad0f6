package server

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (f *fixture) goClient(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{BaseURL: "http://" + f.addr, Token: testToken, HTTPClient: f.client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func collected[T any](t *testing.T, entries iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for entry, err := range entries {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, entry)
	}
	return all
}

// hold gives leases to the principals a and b, on a proxy in each of the namespaces ns and other.
func (f *fixture) hold(t *testing.T) (ids []string) {
	f.put("x")
	f.put("y", func(p *fleet.Proxy) { p.Key.Namespace = "other" })
	take := func(principal, namespace, session string) {
		l, err := f.ledger.Acquire(t.Context(), lease.Request{
			Namespaces: []string{namespace}, Principal: principal,
			TTL: time.Minute, Session: lease.Session{ID: session},
		})
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, l.ID)
	}

	take("a", "ns", "")
	take("a", "other", "cart")
	take("b", "ns", "")
	for i := 11; i >= 0; i-- {
		take("b", "ns", string(rune('a'+i)))
	}
	return ids
}

func TestHolders_ObserverSeesEveryPrincipalButNoLeaseID(t *testing.T) {
	f := newFixture(t)
	ids := f.hold(t)
	want := []client.Holder{
		{Namespace: "ns", Name: "x", Principal: "a", Leases: 1},
		{
			Namespace: "ns", Name: "x", Principal: "b", Leases: 13, Sessions: 12,
			SessionIDs: strings.Split("abcdefghij", ""),
		},
		{Namespace: "other", Name: "y", Principal: "a", Leases: 1, Sessions: 1, SessionIDs: []string{"cart"}},
	}
	if diff := cmp.Diff(want, collected(t, f.goClient(t).Holders(t.Context()))); diff != "" {
		t.Error(diff)
	}

	path := "/v1/holders?limit=1"
	for i, h := range want {
		var page struct {
			Holders  []holderView
			Count    int
			Continue string
		}

		a := f.want(t, http.StatusOK, http.MethodGet, path, "").secretless(t)
		a.into(t, &page)
		if page.Holders[0].Leases != h.Leases || page.Holders[0].Principal != h.Principal ||
			(page.Continue == "") != (i == len(want)-1) {
			t.Errorf("page %d: %s", i, a.text)
		}

		for _, id := range ids {
			if strings.Contains(a.text+position(page.Continue), id) {
				t.Errorf("page %d contains a lease ID", i)
			}
		}
		path = "/v1/holders?limit=1&continue=" + page.Continue
	}
	f.want(t, http.StatusBadRequest, http.MethodGet, "/v1/holders?continue="+continueAfter("ns/x"), "")
}

func TestHolders_OtherTokensSeeOnlyTheirOwnOnVisibleProxies(t *testing.T) {
	f := newFixture(t, open, newRing("a", "ns").use)
	f.hold(t)
	want := []client.Holder{{Namespace: "ns", Name: "x", Principal: "a", Leases: 1}}
	if diff := cmp.Diff(want, collected(t, f.goClient(t).Holders(t.Context()))); diff != "" {
		t.Error(diff)
	}
}

func TestUsage_ByTime(t *testing.T) {
	observer, narrow := newFixture(t), newFixture(t, open, newRing("a", "ns").use)
	for _, f := range []*fixture{observer, narrow} {
		for _, pause := range []time.Duration{2 * time.Hour, 20 * time.Second, 0} { // the clock starts at 03:04:05
			f.server.o.Usage.Add("a", "ns/x", "shop.example", usage.Totals{Connections: 1})
			f.server.o.Usage.Add("b", "ns/y", "shop.example", usage.Totals{Connections: 10})
			f.clock.Step(pause)
		}
	}

	for _, c := range []struct {
		f      *fixture
		proxy  string
		window time.Duration
		want   string
	}{
		{observer, "", time.Hour, "05:04:00=11 05:04:20=11"},
		{observer, "", 10 * time.Second, "05:04:20=11"},
		{observer, "", 24 * time.Hour, "03:00:00=11 05:00:00=22"},
		{observer, "ns/y", time.Hour, "05:00:00=20"},
		{narrow, "", time.Hour, "05:04:00=1 05:04:20=1"},
		{narrow, "", 24 * time.Hour, "03:00:00=1 05:00:00=2"},
		{narrow, "ns/y", time.Hour, ""},
	} {
		var got []string
		for _, step := range collected(t, c.f.goClient(t).UsageHistory(t.Context(), c.proxy, c.window)) {
			got = append(got, fmt.Sprint(step.Start.Format(time.TimeOnly), "=", step.Connections))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("proxy %q, window %s: got %v, want %s", c.proxy, c.window, got, c.want)
		}
	}

	observer.want(t, http.StatusBadRequest, http.MethodGet, "/v1/usage?by=time&proxy=x", "")
	observer.want(t, http.StatusBadRequest, http.MethodGet, "/v1/usage?by=target&proxy=ns/x", "")
}

func TestUsage_ByTimeForOneTarget(t *testing.T) {
	observer, narrow := newFixture(t), newFixture(t, open, newRing("a", "ns").use)
	for _, f := range []*fixture{observer, narrow} {
		for _, pause := range []time.Duration{2 * time.Hour, 30 * time.Second, 0} { // the clock starts at 03:04:05
			f.server.o.Usage.Add("a", "ns/x", "shop.example", usage.Totals{Connections: 1})
			f.server.o.Usage.Add("b", "ns/x", "shop.example", usage.Totals{Connections: 10})
			f.server.o.Usage.Add("a", "ns/x", "www.shop.example", usage.Totals{Connections: 100})
			f.clock.Step(pause)
		}
	}

	for _, c := range []struct {
		f      *fixture
		window time.Duration
		want   string
	}{
		{observer, 15 * time.Minute, "05:04:00=11 05:04:30=11"},
		{observer, time.Hour, "05:00:00=22"},
		{observer, 24 * time.Hour, "03:00:00=11 05:00:00=22"},
		{narrow, 15 * time.Minute, "05:04:00=1 05:04:30=1"},
		{narrow, time.Hour, "05:00:00=2"},
	} {
		var got []string
		for _, step := range collected(t, c.f.goClient(t).TargetHistory(t.Context(), "shop.example", c.window)) {
			got = append(got, fmt.Sprint(step.Start.Format(time.TimeOnly), "=", step.Connections))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("window %s: got %v, want %s", c.window, got, c.want)
		}
	}

	for _, query := range []string{
		"by=time&target=", "by=time&target=Shop", "target=shop",
		"by=time&target=shop&proxy=ns/x", "by=site&target=shop",
	} {
		if got := observer.want(t, http.StatusBadRequest, http.MethodGet,
			"/v1/usage?"+query, "").text; !strings.Contains(got, "target") {
			t.Errorf("%s: %s", query, got)
		}
	}
}

func TestProxies_NameTheirGroup(t *testing.T) {
	f := newFixture(t)
	f.put("alone")
	f.put("imported", func(p *fleet.Proxy) { p.Source = "acme" })
	f.put("member", func(p *fleet.Proxy) { p.Pool = "own" })
	got := collected(t, f.goClient(t).Proxies(t.Context(), client.ListOptions{}))
	if got[0].Group != "" || got[1].Group != "source/acme" || got[2].Group != "pool/own" {
		t.Errorf("got %+v", got)
	}
}

func TestProxies_ShowWhyTheyAreUnavailableAndTheirConnections(t *testing.T) {
	f := newFixture(t)
	f.put("busy")
	f.put("draining", func(p *fleet.Proxy) { p.Draining = true })
	busy := f.fleet.Get(types.NamespacedName{Namespace: "ns", Name: "busy"}).LeaseKey().ID()
	for _, gateway := range []string{"one", "two"} {
		if _, err := f.ledger.ReportGateway(t.Context(), lease.GatewayReport{
			Gateway: gateway, Open: map[string]int{busy: 2},
		}); err != nil {
			t.Fatal(err)
		}
	}

	c := f.goClient(t)
	if got := collected(t, c.Proxies(t.Context(), client.ListOptions{})); got[0].OpenConnections != 4 ||
		got[0].Unavailable != "" ||
		got[1].OpenConnections != 0 || got[1].Unavailable != "draining" {
		t.Errorf("got %+v", got)
	}

	f.clock.Step(time.Hour)
	if p, err := c.Proxy(t.Context(), "ns", "busy"); err != nil || p.OpenConnections != 0 {
		t.Errorf("after the gateways fell silent: %+v, %v", p, err)
	}
}
