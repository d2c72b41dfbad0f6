package console

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// cutOff lists the parts of a page that hide some of their text.
const cutOff = `[...document.querySelectorAll('.scroll, td')].filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.innerText).join('\n---\n')`

func TestConsole_FitsALaptopsScreen(t *testing.T) {
	needsChromium(t)
	w := newWorld(t, 1)
	w.addSites(2, func(*http.Request, string, bool) bool { return false })

	const long = "acme-residential-premium-europe-sticky-sessions"
	w.epx("create", "vendor", long, "--endpoint", "127.0.83.1:1", "--credentials-file", filepath.Join(w.dir, "acme"), "--no-wait",
		"--probe-url", "http://probe.example/ip", "--price-per-gb", "12.5", "--budget", "1500/month")
	w.epx("create", "budget", "nightly-crawl-of-the-pricing-team", "--limit", "250G/month", "--principal", "pricing-team", "--attr", simulated)
	w.repeat(200*time.Millisecond, func() { w.inspect("http://shop.example/") })

	b := w.browse(w.link)
	b.do(chromedp.EmulateViewport(1280, 800))
	for _, page := range [][2]string{
		{"/costs", "nightly-crawl"}, {"/costs?by=group", "source/datacenter"}, {"/providers", long}, {"/sites/shop.example", long},
		{"/proxies", long}, {"/sites", "shop.example"}, {"/pools", "shop"}, {"/", "shop.example"},
	} {
		b.visit(page[0])
		b.awaitText("main", page[1])
		if hidden := b.awaitValue(cutOff, ""); hidden != "" {
			t.Errorf("%s cuts off:\n%s", page[0], hidden)
		}
		if *screenshots != "" {
			b.screenshot(filepath.Join(*screenshots, "laptop"+strings.ReplaceAll(page[0], "/", "-")+".png"))
		}
	}
}
