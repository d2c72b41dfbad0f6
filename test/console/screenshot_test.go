package console

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

var (
	screenshots = flag.String("screenshots", "", "write a picture of every page to this `directory`")
	crawlFor    = flag.Duration("crawl", 5*time.Minute, "how long to crawl before the screenshots")
)

// TestScreenshots crawls imaginary sites through epx up, and then takes pictures in both themes and at phone width.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("runs in make console-screenshot")
	}
	w := newWorld(t, 4)
	w.must(os.MkdirAll(*screenshots, 0o755))
	w.addVendor(20)
	w.crawl()
	<-time.After(*crawlFor)
	b := w.browse(linkPattern.FindString(w.epx("console")))
	pages := map[string]string{"overview": "/", "proxy": "/proxies/default/acme-02", "member": "/proxies/default/" + w.members()[0].Name}
	for _, name := range []string{"pools", "proxies", "sites", "clients", "providers", "connect"} {
		pages[name] = "/" + name
	}
	for _, look := range []struct {
		name, theme string
		width       int64
	}{{"light", "light", 1440}, {"dark", "dark", 1440}, {"phone", "light", 390}} {
		b.yields("localStorage.theme = '"+look.theme+"'", look.theme)
		b.do(chromedp.EmulateViewport(look.width, 844, chromedp.EmulateScale(1.5)))
		for name, path := range pages {
			b.visit(path)
			b.sees("#head", "")
			b.screenshot(filepath.Join(*screenshots, name+"-"+look.name+".png"))
		}
	}
	b.checkQuiet()
}

// addVendor adds n External proxies, of which the last is down. They lead every host name to one server on loopback.
func (w *world) addVendor(n int) {
	page := make([]byte, 96<<10)
	site := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if exit, _, _ := net.SplitHostPort(r.RemoteAddr); r.URL.Path == "/ip" {
			fmt.Fprint(out, exit)
			return
		}
		if r.URL.Path == "/slow" {
			<-time.After(3 * time.Second)
		}
		out.Write(page[:rand.IntN(len(page))])
	}))
	w.Cleanup(site.Close)
	port := ports.Reserve(w)
	for i := 1; i <= n; i++ {
		name, exit := fmt.Sprintf("acme-%02d", i), netip.AddrFrom4([4]byte{127, 0, 82, byte(i)})
		if i < n {
			w.serveProxy(netip.AddrPortFrom(exit, uint16(port)), site.Listener.Addr().String())
		}
		w.must(w.kube.Create(w.Context(), &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: exit.String(), Port: int32(port)},
			Attributes:  map[string]v1alpha1.AttributeValue{"source": "acme", "country": []v1alpha1.AttributeValue{"de", "us", "fr"}[i%3]},
			HealthCheck: &v1alpha1.HealthCheck{URL: "http://probe.example/ip", Interval: v1alpha1.NewDuration(5 * time.Second), Timeout: v1alpha1.NewDuration(2 * time.Second), ObserveExit: true},
		}}))
	}
}

func (w *world) serveProxy(at netip.AddrPort, site string) {
	l, err := net.Listen("tcp", at.String())
	w.must(err)
	proxy, err := forwardproxy.New(forwardproxy.Config{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: at.Addr().AsSlice()}}).DialContext(ctx, network, site)
	}})
	w.must(err)
	go proxy.Serve(l)
	w.Cleanup(func() { proxy.Shutdown(w.Context()) })
}

// crawl keeps fetching at a pace that rises and falls. Each site bans a share of the requests, for a minute and a half.
func (w *world) crawl() {
	began := time.Now()
	for i, site := range []struct {
		host  string
		pause int // milliseconds
		bans  float64
	}{{"shop.example", 30, 0.0025}, {"flights.example", 70, 0.022}, {"news.example", 60, 0.001}, {"jobs.example", 110, 0.002}, {"maps.example", 200, 0}} {
		w.repeat(time.Duration(site.pause)*time.Millisecond, func() {
			if t := time.Since(began).Seconds(); rand.Float64() > 0.5+t/1000+0.17*math.Sin(t/23)+0.06*math.Sin(t/7+float64(i)) {
				return
			}
			namespace, name, served := strings.Cut(w.fetch("http://"+site.host+"/", "source=acme", "wait=0"), "/")
			if served && rand.Float64() < site.bans {
				w.api.ReportProxy(w.Context(), namespace, name, client.Report{Result: client.ResultBanned, Target: site.host, Cooldown: 90 * time.Second})
			}
		})
	}
	for i := range 12 {
		w.repeat(300*time.Millisecond, func() { w.fetch("http://shop.example/slow", "source=acme", "wait=0", fmt.Sprint("session=cart-", i)) })
	}
}
