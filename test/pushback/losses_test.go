package pushback_test

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// missingPages is a ledger that also records the URLs for which the site responds with 404. The
// client lacks those pages, but they do not count as losses.
type missingPages struct {
	*losses.Ledger
	urls sync.Map
}

func (m *missingPages) Add(o losses.Outcome) {
	m.urls.Store(o.URL, o.Status == http.StatusNotFound)
	m.Ledger.Add(o)
}

func (m *missingPages) has(url string) bool {
	isMissing, _ := m.urls.Load(url)
	return isMissing == true
}

// Most worlds lose nothing, so half of these have flaky exits and half allow only a short wait.
func TestTheSummaryListsExactlyTheURLsThatTheClientLacks(t *testing.T) {
	count, mostPages := 8, 60
	if tier.All() {
		count = 120
	}

	lost := 0
	for seed := range count {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := generate(seed)
			g.shorten(mostPages)
			if seed%2 == 1 {
				g.flaky = drawFlakyExits(seed)
				g.drawCrawler(seed)
			}
			g.parameters += []string{"", "", ",wait=0", ",wait=2"}[seed%4]

			ledger := &missingPages{Ledger: losses.NewLedger()}
			g.run = runs.New(ledger)
			var crawled *world
			r := crawlWithGateway(t, g.setup, func(w *world) { crawled = w })

			var lacking, listed []string
			for page := range crawled.next {
				url := losses.URLOf(g.request(0, page))
				if _, isDelivered := r.deliveredAt[page]; !isDelivered && !ledger.has(url) {
					lacking = append(lacking, url)
				}
			}

			report := ledger.Report()
			for _, loss := range report.URLs {
				listed = append(listed, loss.URL)
			}
			slices.Sort(lacking)
			slices.Sort(listed)

			if !slices.Equal(listed, lacking) || report.Unlisted > 0 {
				t.Errorf("the summary has %+v, but the client lacks %q; %v", report.List, lacking, g)
			}
			lost += len(lacking)
		})
	}

	t.Logf("%d worlds have lost %d URLs", count, lost)
	if lost == 0 {
		t.Error("no world has lost a URL, so nothing was compared")
	}
}
