package gateway_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestBlocks_ARateLimitPausesTheExitAndBansNothing(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.exit == "a" && v.earlier == 0 {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExits("a", "b")

	g, clock := w.startStoppedInspector()
	for range 4 {
		w.want("the exit", g.crawler("").get("/").exit(), "b")
	}
	g.crawler("").get("https://other.test/")
	refused := g.crawler(",name=a,wait=59").get("/")
	w.want("a request of a broad crawl that cannot wait",
		refused.String()+" "+refused.Header.Get("Retry-After"), "503 rate_limited 60")
	clock.Step(time.Minute)
	w.want("after the pause", g.crawler(",name=a").get("/").String(), "200 1")
	w.want("in cooldown", w.cooling(), "")
}

func TestBlocks_AURLThatIsAlwaysLimitedLeavesNoExitPaused(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/limited" {
			w.Header().Set("Retry-After", "86400")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExits("a", "b")

	g, _ := w.startStoppedInspector()
	g.crawler("").get("/")
	w.want("that URL", fmt.Sprint(g.crawler("").get("/limited").StatusCode), "429")
	for _, name := range []string{"a", "b"} {
		c := g.crawler(",name=" + name)
		eventually.True(t, "other pages get through "+name, func() bool {
			return c.get("/").StatusCode == http.StatusOK
		})
	}
}
