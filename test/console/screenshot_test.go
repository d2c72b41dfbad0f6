package console

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

var (
	screenshots = flag.String("screenshots", "", "write a picture of every page to this `directory`")
	crawlFor    = flag.Duration("crawl", 5*time.Minute, "how long to crawl before the screenshots")
)

// TestScreenshots crawls simulated sites through epx up, and then takes screenshots in both themes,
// at desktop and at phone width.
func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("runs in make console-screenshot")
	}

	w := newWorld(t, 4)
	w.must(os.MkdirAll(*screenshots, 0o755))
	w.addSites(20, refusals())
	w.crawl()
	<-time.After(*crawlFor)

	b := w.browse(linkPattern.FindString(w.epx("console")))
	w.tightenBudget()
	b.awaitText("#attention", "budget acme")

	pages := [][2]string{
		{"overview", "/"}, {"site", "/sites/shop.example"}, {"site-banned", "/sites/flights.example?result=banned"}, {"site-paced", "/sites/news.example"},
		{"connect-mirror", "/connect?inspection=mirror"}, {"proxy", "/proxies/default/datacenter-02"}, {"member", "/proxies/default/" + w.members()[0].Name},
	}
	for _, name := range []string{"costs", "pools", "proxies", "sites", "principals", "providers", "connect"} {
		pages = append(pages, [2]string{name, "/" + name})
	}

	for _, look := range []struct {
		name, theme string
		width       int64
	}{{"light", "light", 1440}, {"dark", "dark", 1440}, {"phone-light", "light", 390}, {"phone-dark", "dark", 390}} {
		b.awaitValue("localStorage.theme = '"+look.theme+"'", look.theme)
		b.do(chromedp.EmulateViewport(look.width, 1040, chromedp.EmulateScale(1.5)))
		for _, page := range pages {
			b.visit(page[1])
			b.awaitText("#head", "")
			b.screenshot(filepath.Join(*screenshots, page[0]+"-"+look.name+".png"))
		}
	}
	b.checkQuiet()
}

// refusals returns the function that decides which requests the sites refuse. shop.example forbids
// /account/, and blocks the whole datacenter. flights.example bans an exit for a minute after about
// 80 requests.
func refusals() func(*http.Request, string, bool) bool {
	var mu sync.Mutex
	bannedUntil := map[string]time.Time{}
	return func(r *http.Request, exit string, byVendor bool) bool {
		mu.Lock()
		defer mu.Unlock()

		switch {
		case r.Host == "shop.example":
			return strings.HasPrefix(r.URL.Path, "/account/") || !byVendor
		case r.Host == "flights.example" && !byVendor && rand.IntN(80) == 0:
			bannedUntil[exit] = time.Now().Add(time.Minute)
		}
		return r.Host == "flights.example" && time.Now().Before(bannedUntil[exit])
	}
}

// crawl keeps fetching at a pace that rises and falls. news.example has more clients than its rate
// limit admits.
func (w *world) crawl() {
	w.epx("create", "site", "flights.example", "--cooldown", "90s", "--control-path", "/")
	w.epx("create", "site", "shop.example", "--control-path", "/")
	w.epx("create", "site", "news.example", "--rate", "8/s")

	began := time.Now()
	for i, site := range []struct {
		below string
		pause int // in milliseconds
	}{
		{"shop.example/shoes/", 30}, {"shop.example/account/", 700}, {"flights.example/fares/", 70}, {"jobs.example/offers/", 110},
		{"maps.example/tiles/", 200}, {"hotels.example/rooms/", 400},
	} {
		w.repeat(time.Duration(site.pause)*time.Millisecond, func() {
			if t := time.Since(began).Seconds(); rand.Float64() <= 0.5+t/1000+0.17*math.Sin(t/23)+0.06*math.Sin(t/7+float64(i)) {
				w.inspect("http://" + site.below)
			}
		})
	}

	for i := range 12 {
		w.repeat(10*time.Millisecond, func() { w.inspect("http://news.example/articles/") })
		w.repeat(300*time.Millisecond, func() { w.fetch("http://maps.example/slow", simulated, "wait=0", fmt.Sprint("session=route-", i)) })
	}
}

// tightenBudget lowers the vendor's limit until a little more than 80% of it is spent.
func (w *world) tightenBudget() {
	var budget v1alpha1.Budget
	w.until("the vendor has cost something", "acme", &budget, func() bool { return budget.Status.SpentBytes > 0 })
	spent, err := money.Parse(budget.Status.SpentCost)
	w.must(err)
	limit := spent * 100 / 81
	w.epx("create", "budget", "acme", "--limit", (limit-limit%(money.Unit/100)).String()+"/day")
}
