package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// In each case, shop.test is silent too. Its finding shows that the gateway has looked at the requests.
func TestSilentSite_NeedsAttentionWithinAMinute(t *testing.T) {
	urlsOf := func(format string) (urls []string) {
		for n := range 4 {
			urls = append(urls, fmt.Sprintf(format, n))
		}
		return urls
	}

	for name, c := range map[string]struct {
		// others must cause no finding. Their client has the parameters.
		others     []string
		parameters string
		isBroad    bool
	}{
		"alone":                {},
		"beside polls":         {others: urlsOf("http://other.test/silent?timeout=60&offset=%d")},
		"beside one slow URL":  {others: urlsOf("http://other.test/silent#%d")},
		"beside paid requests": {others: urlsOf("http://other.test/silent/%d"), parameters: ",name=vendor"},
		"within a broad crawl": {others: urlsOf("http://other.test/silent/%d"), isBroad: true},
	} {
		t.Run(name, func(t *testing.T) {
			finish := make(chan struct{})
			w := newWeb(t, func(_ http.ResponseWriter, v visit) {
				if strings.HasPrefix(v.URL.Path, "/silent") {
					<-finish
				}
			})
			w.addExits("a", "b")
			w.addUnblocker()
			reports := make(chan chan struct{})
			g, stopped := w.startStoppedInspector(func(o *gateway.Options) { o.ReportRequests = reports })
			if c.isBroad {
				g.crawlHosts("http", 8)
				g.crawler("").crawl(40, numbered) // The shop is more than a host of that crawl.
			}

			var clients sync.WaitGroup
			defer clients.Wait()
			respond := sync.OnceFunc(func() { close(finish) })
			defer respond()
			before, own := len(w.seen()), urlsOf("/silent/%d")
			for _, url := range own {
				clients.Go(func() { g.crawler("").get(url) })
			}
			for _, url := range c.others {
				clients.Go(func() { g.crawler(c.parameters).get(url) })
			}
			eventually.True(t, "all arrive", func() bool { return len(w.seen()) >= before+len(own)+len(c.others) })

			stopped.Step(55 * time.Second)
			w.awaitAlerts(reports, "shop.test has not responded to requests for several URLs for 55 s")
			respond()
			w.awaitAlerts(reports, "")
		})
	}
}

// awaitAlerts waits until the sites that need attention have the causes in want.
func (w *web) awaitAlerts(reports chan chan struct{}, want string) {
	w.Helper()
	eventually.Succeeds(w, "the sites that need attention", func() error {
		sent := make(chan struct{})
		reports <- sent
		<-sent

		activity, err := w.client.Activity(w.Context(), client.ActivityQuery{})
		var causes []string
		for _, row := range activity.Rows {
			if site := diagnosis.Describe(&row, strings.Clone); diagnosis.InTrouble(&row) && site.NeedsAttention() {
				causes = append(causes, site.Verdict.Cause)
			}
		}
		if got := strings.Join(causes, "; "); err == nil && got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}
