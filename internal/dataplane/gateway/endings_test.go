package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
)

func TestEnding_ALargeRejectionSendsNothingWithinItsStatedWait(t *testing.T) {
	for name, c := range map[string]struct {
		size int
		want string
	}{
		"small":             {100, "429 2 rate_limited"},
		"large":             {100 << 10, "429 2 rate_limited"},
		"too large to keep": {responsebody.MaxSize + 100<<10, "503 rate_limited"},
	} {
		t.Run(name, func(t *testing.T) {
			page := strings.Repeat("x", c.size)
			w := newWeb(t, func(rw http.ResponseWriter, _ visit) {
				rw.Header().Set("Retry-After", "7200")
				rw.WriteHeader(http.StatusTooManyRequests)
				io.WriteString(rw, page)
			})
			w.addExits("a", "b")

			got := w.startInspector().crawler(",wait=5").get("/page")
			w.want("the response", got.String(), c.want)
			w.want("tries, of which each exit may have one", fmt.Sprint(w.count("/page")), "2")
			if got.StatusCode == http.StatusTooManyRequests && got.body != page {
				t.Errorf("the client has got %d of %d bytes", len(got.body), len(page))
			}
		})
	}
}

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
