package gateway_test

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// vendorList is a list whose entries share one limit on connections.
type vendorList struct {
	scheme         string
	entries, limit int
	refuse         func(net.Conn)
	// fails, unless it is nil, reports whether an entry refuses a connection although the account
	// has room.
	fails func(entry int) bool
}

func (w *web) addVendorList(l vendorList) *limitedProxy {
	account := &limitedProxy{slots: make(chan struct{}, l.limit)}
	for entry := range l.entries {
		serve := func(c net.Conn, behind string) {
			defer c.Close()
			if l.fails != nil && l.fails(entry) {
				l.refuse(c)
				return
			}
			account.serve(c, behind, l.refuse)
		}
		w.addExitBehind(fmt.Sprint("entry", entry), l.scheme, serve, func(p *fleet.Proxy) {
			p.Pool = ""
			p.Source = "list"
		})
	}
	return account
}

// fetchFromHosts fetches one page from each host in turn, so that each page leaves an idle connection.
func (g inspector) fetchFromHosts(scheme string, from, to int) {
	g.Helper()
	c := g.crawler("")
	for n := from; n < to; n++ {
		if page := c.get(fmt.Sprintf("%s://host%d.test/", scheme, n)); page.StatusCode != http.StatusOK {
			g.Fatalf("page %d: %s", n, page)
		}
	}
}

func TestFullAccount_NoPageIsLostAndProbesHaveRoom(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		proxy, site string
		refuse      func(net.Conn)
	}{
		"closing":                 {"http", "https", refuseByClosing},
		"403":                     {"http", "https", refuseWith(http.StatusForbidden)},
		"407":                     {"http", "https", refuseWith(http.StatusProxyAuthRequired)},
		"429":                     {"http", "https", refuseWith(http.StatusTooManyRequests)},
		"503":                     {"http", "https", refuseWith(http.StatusServiceUnavailable)},
		"SOCKS5":                  {"socks5", "https", refuseBySOCKS},
		"407 to a plain request":  {"http", "http", refuseWith(http.StatusProxyAuthRequired)},
		"429 to a plain request":  {"http", "http", refuseWith(http.StatusTooManyRequests)},
		"closing a plain request": {"http", "http", refuseByClosing},
	} {
		t.Run(name, func(t *testing.T) {
			const limit = 16
			w := newWeb(t, emptyPage)
			account := w.addVendorList(vendorList{scheme: c.proxy, entries: 60, limit: limit, refuse: c.refuse})
			w.startInspector().fetchFromHosts(c.site, 0, 60)
			eventually.True(t, "the account has room for probes", func() bool { return len(account.slots) <= limit-2 })
			if n := account.refused.Load(); n == 0 || n > 24 {
				t.Errorf("the vendor has refused %d connections", n)
			}
		})
	}
}

func TestFullAccount_SparesOfAnotherEntryGiveWay(t *testing.T) {
	w := newWeb(t, emptyPage)
	account := w.addVendorList(vendorList{
		scheme: "http", entries: 4, limit: 4, refuse: refuseWith(http.StatusTooManyRequests),
	})
	g := w.startInspector(func(o *gateway.Options) { o.Clock = distantClock{clocktesting.NewFakeClock(time.Now())} })
	for range 3 {
		w.want("a tunnel", g.connect("shop.test", ",name=entry0").Status, "200 Connection established")
	}

	eventually.True(t, "a spare has the last connection", func() bool { return len(account.slots) == 4 })
	if last := g.connect("shop.test", ""); last.StatusCode != http.StatusOK || last.proxy == "entry0" {
		t.Errorf("a tunnel through another entry: %s through %q", last.Status, last.proxy)
	}
}

func TestFullAccount_OtherRefusalsCloseNoIdleConnection(t *testing.T) {
	t.Parallel()
	twoInSixteen := func() func(int) bool {
		var connections atomic.Int32
		return func(int) bool { return connections.Add(1)%16 >= 14 }
	}
	for name, c := range map[string]struct {
		entries int
		fails   func(int) bool
	}{
		"a flaky list":      {20, twoInSixteen()},
		"a flaky only line": {1, twoInSixteen()},
		"two dead entries":  {8, func(entry int) bool { return entry < 2 }},
	} {
		t.Run(name, func(t *testing.T) {
			const pages = 50
			w := newWeb(t, emptyPage)
			account := w.addVendorList(vendorList{
				scheme: "http", entries: c.entries, limit: 1000, refuse: refuseByClosing, fails: c.fails,
			})
			w.startInspector().fetchFromHosts("https", 0, pages)
			if kept := len(account.slots); kept < pages {
				t.Errorf("%d of %d idle connections are left", kept, pages)
			}
		})
	}
}

func TestFullAccount_AWrongPasswordIsReportedAndSetsNoCeiling(t *testing.T) {
	var wrong atomic.Bool
	w := newWeb(t, emptyPage)
	account := w.addVendorList(vendorList{
		scheme: "http", entries: 30, limit: 1000, refuse: refuseWith(http.StatusProxyAuthRequired),
		fails: func(int) bool { return wrong.Load() },
	})

	g := w.startInspector()
	g.fetchFromHosts("https", 0, 12)
	wrong.Store(true)
	for _, name := range []string{"entry0", "entry1", "entry2", "entry3"} {
		w.want("a tunnel", fmt.Sprint(g.connect("shop.test", ",wait=0,name="+name).StatusCode), "502")
		eventually.True(t, "the operator probes "+name, func() bool {
			_, probed := w.probed.Load(name)
			return probed
		})
	}

	wrong.Store(false)
	g.fetchFromHosts("https", 12, 32)
	if kept := len(account.slots); kept < 20 {
		t.Errorf("only %d idle connections are left", kept)
	}
}
