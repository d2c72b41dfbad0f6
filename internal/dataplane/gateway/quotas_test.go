package gateway_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// sendWithQuota responds like an API that reports its errors with the status 200.
func sendWithQuota(w http.ResponseWriter, remaining int) {
	w.Header().Set("X-RateLimit-Remaining", fmt.Sprint(max(remaining, 0)))
	w.Header().Set("X-RateLimit-Reset", "20")
	if remaining < 0 {
		sendJSON(w, `{"error":"quota"}`)
	} else {
		sendJSON(w, `{"data":1}`)
	}
}

func TestUsedUpQuota_IsDeliveredAndPausesItsExitUntilTheReset(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"without credentials": "", "with credentials": "Bearer 1"} {
		t.Run(name, func(t *testing.T) {
			var isReset atomic.Bool
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if isReset.Load() {
					sendWithQuota(rw, 9)
				} else {
					sendWithQuota(rw, map[string]int{"a": 2, "b": 99}[v.exit]-v.earlier)
				}
			})
			w.addExits("a", "b")
			g, clock := w.startStoppedInspector()
			c := g.crawler("")
			if key != "" {
				c.header.Set("Authorization", key)
			}
			w.want("the crawl", fmt.Sprint(c.tally(1, 20, 1, under("/api/"), "data")), "{20 0 0}")

			isReset.Store(true)
			clock.Step(21 * time.Second)
			eventually.True(t, "the exit is used again", func() bool { return c.get("/api/0").exit() == "a" })
			w.want("cooldowns", w.cooldowns(), "")
		})
	}
}

func TestUsedUpQuota_OfOneKeyStopsOnlyThatKey(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.Header.Get("Authorization") == "spent" {
			sendWithQuota(rw, 0)
		} else {
			sendWithQuota(rw, 9)
		}
	})
	w.addExits("a", "b")
	g, _ := w.startStoppedInspector()
	spent, other := g.crawler(",wait=0"), g.crawler("")
	spent.header.Set("Authorization", "spent")
	other.header.Set("Authorization", "other")
	other.tally(1, 4, 1, under("/api/"), "data")

	w.want("the last response of the quota", spent.get("/api/last").String(), "200 1")
	spent.get("/api/next")
	w.want("requests beyond the quota", fmt.Sprint(w.count("/api/next")), "0")
	w.want("the other key", fmt.Sprint(other.tally(5, 12, 1, under("/api/"), "data")), "{8 0 0}")
}

func TestRetryAfter_MakesALimitOfAResponseThatIsNoPage(t *testing.T) {
	t.Parallel()
	for name, hasSite := range map[string]bool{"it lacks an expected text": true, "it is a confirmed unknown page": false} {
		t.Run(name, func(t *testing.T) {
			// lag is the number of responses for which the replicas still lag.
			var lag atomic.Int32
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if lag.Add(-1) >= 0 {
					rw.Header().Set("Retry-After", "0.01")
					sendJSON(rw, `{"error":{"code":"maxlag","info":"Waiting for a database server"}}`)
				} else {
					sendJSON(rw, fmt.Sprintf(`{"query":"%0900d"}`, v.number()))
				}
			})
			w.addExits("a", "b", "c")
			if hasSite {
				w.setSite(expectingText(`"query"`, "/page/"))
			}
			g := w.startInspector()
			c, impatient := g.crawler(""), g.crawler(",wait=0")
			c.tally(1, 20, 1, numbered, "")

			lag.Store(1 << 20)
			n := 20
			eventually.True(t, "a response is taken for a limit", func() bool {
				n++
				return impatient.get(numbered(n)).Header.Get("X-Egress-Result") == "rate_limited"
			})

			lag.Store(2)
			got := c.get(numbered(0))
			w.want("the response", fmt.Sprint(got.StatusCode, got.body[:8], got.Header.Get("X-Egress-Result")), `200{"query"`)
		})
	}
}

func TestUsedUpQuota_IsReportedAsALimit(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, _ visit) { sendWithQuota(rw, 0) })
	w.addExits("a")
	w.startInspector().crawler("").get("/api/1")
	eventually.True(t, "the finding", func() bool { return w.findingOf(w.client, "limits").Sign == "used-up quota" })
}
