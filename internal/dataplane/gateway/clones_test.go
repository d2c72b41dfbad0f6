package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func (c *crawler) post(address string) got {
	return c.do(http.MethodPost, address, strings.NewReader("0014command=ls-refs"))
}

// A git clone sends a GET and then two POSTs over one connection.
func TestClones_SucceedWhileTheSiteLimitsSomeExits(t *testing.T) {
	t.Parallel()
	const exits, clones = 10, 10
	for name, c := range map[string]struct {
		change func(*fleet.Proxy)
		limit  site.RateLimit
	}{
		"a list":         {change: func(*fleet.Proxy) {}},
		"capped proxies": {change: func(p *fleet.Proxy) { p.Cap = 6 }},
		"a paced site":   {change: func(*fleet.Proxy) {}, limit: site.RateLimit{Total: site.Rate{Count: 1000, Seconds: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if strings.HasSuffix(v.exit, "limited") {
					rw.WriteHeader(http.StatusTooManyRequests)
				}
				io.WriteString(rw, v.exit)
			})
			for n := range exits {
				w.addExit(fmt.Sprint(n, [...]string{"", "limited", ""}[n%3]), c.change)
			}
			w.setSite(site.Spec{RateLimit: c.limit})

			g := w.startInspector()
			for n := range clones {
				git, repository := g.crawler(""), fmt.Sprintf("/%d.git/", n)
				w.want("the references", fmt.Sprint(git.get(repository+"info/refs").StatusCode), "200")
				for range 2 {
					w.want("a POST", git.post(repository+"git-upload-pack").String(), "200 1")
				}
			}
		})
	}
}

// Nothing but a rejection shows which exits have the low limit.
func TestClones_FailAtMostOnceForEachExitWithALowLimit(t *testing.T) {
	var mu sync.Mutex
	served := map[string]int{}
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		mu.Lock()
		defer mu.Unlock()
		// The limit leaves room for each GET, so that only a POST can find it.
		if served[v.exit]++; served[v.exit] > 2 && strings.HasPrefix(v.exit, "limited") && v.Method == http.MethodPost {
			rw.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExits("a", "b", "c", "limited1", "limited2", "limited3")

	g, clock := w.startStoppedInspector()
	failed := 0
	for range 20 {
		git := g.crawler("")
		git.get("/a.git/info/refs?service=git-upload-pack")
		for range 2 {
			if git.post("/a.git/git-upload-pack").StatusCode != http.StatusOK {
				failed++
				break
			}
		}
		clock.Step(time.Second)
	}
	if failed > 3 {
		t.Errorf("%d of 20 clones have failed, want at most 3", failed)
	}
}

func TestClones_OnlyFourPostsPreferTheExitOfAGet(t *testing.T) {
	t.Parallel()
	for name, addExits := range map[string]func(*web){"a pool": kindsOfExits["a pool"], "capped": kindsOfExits["capped"]} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, echoExit)
			addExits(w)
			g, _ := w.startStoppedInspector()
			c := g.crawler("")
			exits := []string{c.get("/form").body}
			for range 10 {
				exits = append(exits, c.post("/send").body)
			}
			if distinct(exits[:5]) != 1 || distinct(exits[5:]) == 1 {
				t.Errorf("the GET and the POSTs have used the exits %v", exits)
			}
		})
	}
}

func TestClones_APostDoesNotFollowAGetToAHigherTier(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/guarded" && v.exit != "dear" {
			rw.WriteHeader(http.StatusForbidden)
		}
		echoExit(rw, v)
	})
	w.addExits("a", "b")
	w.addExit("dear", func(p *fleet.Proxy) { p.Tier = 1; p.Pool = "dear" })
	c := w.startInspector().crawler("")
	c.get("/first")
	w.want("the GET", c.get("/guarded").body, "dear")
	if c.post("/send").body == "dear" {
		t.Error("the POST has used the higher tier")
	}
}

func TestClones_PostsRotateAtASiteThatRejectsTwoRequestsInARow(t *testing.T) {
	var last atomic.Value
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if last.Swap(v.exit) == v.exit && v.Method == http.MethodPost {
			rw.WriteHeader(http.StatusTooManyRequests)
		}
	})
	w.addExits("a", "b", "c", "d")
	g := w.startInspector()

	var statuses []int
	for n := range 8 {
		c := g.crawler("")
		c.get(numbered(n))
		statuses = append(statuses, c.post("/send").StatusCode)
	}
	if slices.Contains(statuses[1:], http.StatusTooManyRequests) {
		t.Errorf("the POSTs have got %v, want at most the first to be rejected", statuses)
	}
}
