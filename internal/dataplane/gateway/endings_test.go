package gateway_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestEnding_AURLThatDropsItsConnectionGetsOneTryBeyondMaxTries(t *testing.T) {
	const maxTries = 4
	w := newWeb(t, func(_ http.ResponseWriter, v visit) {
		if v.URL.Path == "/bad" {
			panic(http.ErrAbortHandler)
		}
	})
	w.addExits("a", "b", "c", "d")
	w.setSite(site.Spec{MaxTries: maxTries})

	crawler := w.startInspector().crawler("")
	crawler.crawl(40, numbered) // leaves an idle connection at each exit
	crawler.get("/bad")
	if got := w.count("/bad"); got > maxTries+1 {
		t.Errorf("the URL has reached the site %d times", got)
	}
}

func TestEnding_AFailedPaidTryLeavesTheClientTheSitesResponse(t *testing.T) {
	var hasResponded atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, _ visit) {
		if hasResponded.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		rw.WriteHeader(http.StatusTooManyRequests)
	})
	w.addUnblocker()

	w.want("the response", w.startInspector().crawler("").get("/page").String(), "429 1 rate_limited")
	w.want("billed", w.billed(), "/page /page")
}
