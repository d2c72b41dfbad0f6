package console

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/chromedp/chromedp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// simulated selects the proxies that connect every host name to one server on loopback. The pool's
// members would look the names up in DNS instead.
const simulated = "network=simulated"

// addSites adds the source datacenter with n proxies, of which the last is down, and the rotating
// vendor acme in the next tier. Behind them, every site responds with a page unless refuses says
// otherwise.
func (w *world) addSites(n int, refuses func(r *http.Request, exit string, byVendor bool) bool) {
	page, vendor := make([]byte, 96<<10), netip.MustParseAddr("127.0.83.1")
	site := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch exit, _, _ := net.SplitHostPort(r.RemoteAddr); {
		case r.URL.Path == "/ip":
			fmt.Fprint(out, exit)
		case r.URL.Path == "/slow":
			<-time.After(3 * time.Second)
		case refuses(r, exit, exit == vendor.String()):
			out.WriteHeader(http.StatusForbidden)
		default:
			out.Write(page[:rand.IntN(len(page))])
		}
	}))
	w.Cleanup(site.Close)

	port := uint16(ports.Reserve(w))
	for i := 1; i <= n; i++ {
		exit := netip.AddrFrom4([4]byte{127, 0, 82, byte(i)})
		if i < n {
			w.serveProxy(netip.AddrPortFrom(exit, port), site.Listener.Addr().String())
		}
		name := metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprintf("datacenter-%02d", i), Labels: map[string]string{v1alpha1.LabelSource: "datacenter"}}
		w.must(w.kube.Create(w.Context(), &v1alpha1.Proxy{ObjectMeta: name, Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: exit.String(), Port: int32(port)}, Price: &v1alpha1.Price{PerHour: "0.05"},
			Attributes:  map[string]v1alpha1.AttributeValue{"source": "datacenter", "network": "simulated", "country": []v1alpha1.AttributeValue{"de", "us", "fr"}[i%3]},
			HealthCheck: &v1alpha1.HealthCheck{URL: "http://probe.example/ip", Interval: v1alpha1.NewDuration(5 * time.Second), Timeout: v1alpha1.NewDuration(2 * time.Second), ObserveExit: true},
		}}))
	}

	endpoint, credentials := netip.AddrPortFrom(vendor, port), filepath.Join(w.dir, "acme")
	w.serveProxy(endpoint, site.Listener.Addr().String())
	w.must(os.WriteFile(credentials, []byte("user:password"), 0o600))
	w.epx("create", "vendor", "acme", "--endpoint", endpoint.String(), "--credentials-file", credentials, "--username-template", "{username}-{id}",
		"--probe-url", "http://probe.example/ip", "--attr", simulated, "--price-per-gb", "4", "--budget", "20/day")
}

func (w *world) serveProxy(at netip.AddrPort, site string) {
	servers.Proxy(w, servers.Listen(w, at.String()), forwardproxy.Config{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: at.Addr().AsSlice()}}).DialContext(ctx, network, site)
	}})
}

// inspect fetches one of many pages below a URL, with inspection.
func (w *world) inspect(below string) {
	w.fetch(fmt.Sprint(below, rand.IntN(100_000), "?token=secret"), simulated, "inspect", "wait=5")
}

// followBlockedSite navigates from the overview to the cause of a block, and then to its cost.
func (b *browser) followBlockedSite() {
	b.addSites(4, func(r *http.Request, _ string, byVendor bool) bool { return r.Host == "shop.example" && !byVendor })
	b.epx("create", "site", "shop.example", "--rate", "5/s")
	b.repeat(20*time.Millisecond, func() { b.inspect("http://shop.example/shoes/") })
	b.visit("/")
	b.awaitText("#speed", "blocks the list datacenter")
	b.awaitText("#speed", "tier 1")
	b.click("#speed a[href$='/sites/shop.example']")
	b.awaitText("#groups", "datacenter source Blocked")
	b.awaitText("#groups", "1 4 per GB")
	b.awaitText("#busiest", "acme")
	b.awaitText("#pace", "5/s")
	b.awaitValue("document.querySelector('#results .bar.ok') !== null", "true")
	b.awaitText("#requests", "GET /shoes/")
	b.click("#requests a[href*='result=banned']")
	b.awaitText("#requests [aria-current]", "Banned")
	b.awaitText("#requests tbody", "403")
	b.awaitValue("document.body.innerText.includes('token=secret')", "false")
	b.pauseRequests()

	b.click("#nav a[href$='/costs']")
	b.awaitText("#budgets", "acme default Available")
	b.awaitText("#bill", "shop.example 0.")
	b.click("#bill a[href*='by=group']")
	b.awaitText("#bill", "default/proxy/acme 0.")
	b.epx("create", "budget", "acme", "--limit", "0.0001/day")
	b.awaitText("#budgets", "acme default Spent")
	b.awaitText("#budgets", "a day, counted since")

	b.do(chromedp.EmulateViewport(375, 800))
	for _, page := range [][3]string{
		{"/", "#attention", "budget acme all of 0.0001 is spent"}, {"/providers", "#vendors", "acme default Budget spent stopped for everybody by the Budget acme rotating 1 4 per GB"},
		{"/sites", "#sites", "5/s"}, {"/sites/shop.example", "#groups", "acme proxy Budget spent"}, {"/costs?period=month", "#bill", "shop.example"},
	} {
		b.visit(page[0])
		b.awaitText(page[1], page[2])
		b.awaitValue("document.documentElement.scrollWidth <= innerWidth", "true")
	}
}

// pauseRequests checks that the paused list of requests stays the same while the rest of the page
// is refreshed.
func (b *browser) pauseRequests() {
	b.click("#requests .tabs a")
	b.awaitText("#requests [aria-current]", "All")
	b.click("#hold")
	paused := b.awaitText("#requests tbody", "GET")
	unchanged := fmt.Sprintf("document.querySelector('#requests tbody').innerText === %q", paused)
	b.awaitRefresh()
	b.awaitRefresh()
	b.awaitValue(unchanged, "true")

	b.click("#hold")
	b.awaitValue(unchanged, "false")
}
