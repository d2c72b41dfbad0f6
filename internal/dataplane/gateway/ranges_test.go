package gateway_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestRanges_BrokenOnesAreLostAndStopNoOther(t *testing.T) {
	t.Parallel()
	const ranges, size = 12, 100
	rangeOf := func(n int) string { return fmt.Sprintf("bytes=%d-%d", n*size, (n+1)*size-1) }
	broken := []string{rangeOf(4), rangeOf(8)}

	for _, parameters := range []string{"", ",session=s"} {
		t.Run("parameters"+parameters, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if slices.Contains(broken, v.Header.Get("Range")) {
					rw.WriteHeader(http.StatusInternalServerError)
					return
				}
				rw.Header().Set("Content-Type", "video/mp4")
				http.ServeContent(rw, v.Request, "", time.Time{}, strings.NewReader(strings.Repeat("v", ranges*size)))
			})
			w.addExits("a", "b", "c")
			ledger := losses.NewLedger()
			run := runs.New(ledger)
			g, _ := w.startStoppedInspector(func(o *gateway.Options) { o.Run = run }) // A pause of an exit never ends.
			c := g.crawler(parameters + withoutLateTries)

			for n := range ranges {
				c.header.Set("Range", rangeOf(n))
				if status := c.get("/video.mp4").StatusCode; slices.Contains(broken, rangeOf(n)) {
					for range 5 {
						w.want("the client's retry", fmt.Sprint(c.get("/video.mp4").StatusCode), "500")
					}
				} else {
					w.want(rangeOf(n), fmt.Sprint(status), "206")
				}
			}

			// A broken range gets its usual tries and a control request, and then one try for each retry.
			if most := ranges + len(broken)*(site.DefaultMaxTries+5); len(w.seen()) > most {
				t.Errorf("the site has got %d requests, want at most %d", len(w.seen()), most)
			}

			eventually.True(t, "the requests end", func() bool { return run.State().Receiving == 0 })
			var lost []string
			for _, loss := range ledger.Report().URLs {
				lost = append(lost, loss.Range)
			}
			w.want("the losses", fmt.Sprint(lost), fmt.Sprint(broken))
		})
	}
}
