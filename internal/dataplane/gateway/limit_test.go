package gateway_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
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
	w.want("a request of a broad crawl that cannot wait", refused.String()+" "+refused.Header.Get("Retry-After"), "503 rate_limited 60")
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
		eventually.True(t, "other pages get through "+name, func() bool { return c.get("/").StatusCode == http.StatusOK })
	}
}

func TestBlocks_ThePausesOfARequestGrowAlthoughRetryAfterDoesNot(t *testing.T) {
	for name, parameters := range map[string]string{"rotating": "", "through one exit": ",name=a", "in a session": ",session=s"} {
		t.Run(name, func(t *testing.T) {
			var limiting atomic.Bool
			w := newWeb(t, func(w http.ResponseWriter, _ visit) {
				if limiting.Load() {
					w.Header().Set("Retry-After", "1")
					w.WriteHeader(http.StatusTooManyRequests)
				}
			})
			w.addExits("a", "b", "c", "d")
			g, clock := w.startStoppedInspector()
			c, page := g.crawler(",wait=40"+parameters), make(chan got, 1)
			c.get("/control")
			limiting.Store(true)
			go func() { page <- c.get("/") }()
			for len(page) == 0 {
				eventually.Within(5 * time.Millisecond).Holds(func() bool { return len(page) > 0 })
				clock.Step(time.Second / 4)
			}
			w.want("the status", fmt.Sprint((<-page).StatusCode), "429")
			if requests := len(w.seen()) - 1; requests > 15 {
				t.Errorf("the site got %d requests, with the control requests", requests)
			}
		})
	}
}
