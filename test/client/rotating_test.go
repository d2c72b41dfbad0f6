package client_test

import (
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// vendor starts a rotating vendor, and puts its endpoint into the fleet as "acme".
func (w *web) vendor() *demovendor.Vendor {
	w.t.Helper()
	v, err := demovendor.Start(w.t.Context(), demovendor.Options{Username: "crawler", Password: testPassword})
	must(w.t, err)
	w.t.Cleanup(v.Close)
	w.putAt("acme", v.Address.String(), unlimited, func(p *fleet.Proxy) {
		p.Mode = v1alpha1.ModeExternal
		p.ExitAddress = ""
		p.Credentials.Username = "crawler"
		p.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{Username: "customer-{username}-sessid-{id}"})
	})
	return v
}

func TestTransport_KeepsAnExitOfARotatingProxyUntilItIsBanned(t *testing.T) {
	w := newWeb(t)
	w.vendor()
	w.origin(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/banned" {
			rw.WriteHeader(http.StatusForbidden)
		}
	})

	for _, site := range []string{w.plain.URL, w.secure.URL} {
		tr := w.transport(client.TransportOptions{})
		for _, path := range []string{"/", "/", "/banned", "/", "/"} {
			w.get(tr, site+path)
		}
		seen := w.seen()
		if want := []string{seen[0], seen[0], seen[0], seen[3], seen[3]}; !slices.Equal(seen, want) || seen[0] == seen[3] {
			t.Errorf("%s saw %v, want one change after the ban", site, seen)
		}
	}
}

func TestTransport_LeavesAnExitThatTheVendorCannotServe(t *testing.T) {
	w := newWeb(t)
	v := w.vendor()
	// A rejected tunnel is retried. The vendor's error page for a plain request looks like the
	// site's, so the caller gets it.
	for site, want := range map[string]int{w.secure.URL: http.StatusOK, w.plain.URL: http.StatusBadGateway} {
		var offline atomic.Pointer[string]
		v.SetFaults(demovendor.Faults{NoExit: func(id string) bool {
			offline.CompareAndSwap(nil, &id)
			return id == *offline.Load()
		}})

		tr := w.transport(client.TransportOptions{})
		first, _ := w.get(tr, site)
		second, _ := w.get(tr, site)
		if first != want || second != http.StatusOK {
			t.Errorf("%s: got %d and %d, want %d and 200", site, first, second, want)
		}
	}
}

func TestReportSession_RepeatedReportsOfOneExitMoveTheSessionOnce(t *testing.T) {
	w := newWeb(t)
	w.vendor()
	current := func() string {
		_, err := w.ledger.Acquire(t.Context(), lease.Request{Principal: "default", TTL: time.Minute, Session: lease.Session{ID: "cart"}})
		must(t, err)
		info, err := w.c.Session(t.Context(), "cart")
		must(t, err)
		return info.Exit
	}

	exits := []string{current()}
	for range 8 {
		must(t, w.c.ReportSession(t.Context(), "cart", client.Report{Result: client.ResultBanned, Proxy: "ns/acme", Exit: exits[0]}))
		exits = append(exits, current())
	}
	if exits = slices.Compact(exits); len(exits) != 2 {
		t.Errorf("the session had the exits %v, want two", exits)
	}

	if err := w.c.ReportSession(t.Context(), "cart", client.Report{Result: client.ResultBanned, Exit: exits[0]}); err == nil {
		t.Error("a report with an exit and no proxy was accepted")
	}

	must(t, w.c.ReportProxy(t.Context(), "ns", "acme", client.Report{Result: client.ResultBanned, Exit: current()}))
	if slices.Contains(exits, current()) {
		t.Error("ReportProxy has not dropped the exit that it names")
	}
}
