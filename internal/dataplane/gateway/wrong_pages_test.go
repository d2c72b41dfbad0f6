package gateway_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
)

var (
	eightExits = []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	holdOnPage = titledPage("Hold on", "We are checking your network")
)

func namedProductPage(w http.ResponseWriter, v visit) {
	titledPage(fmt.Sprint("Product ", v.number()), strings.Repeat("A real product. ", 200))(w, v)
}

// number returns the number with which the path of v ends.
func (v visit) number() int {
	n, _ := strconv.Atoi(v.URL.Path[strings.LastIndex(v.URL.Path, "/")+1:])
	return n
}

// tally counts the responses of a crawl.
type tally struct {
	// good counts the real pages, and wrong the others that have no mark.
	good, wrong, marked int
}

// tally fetches the pages with the numbers from first to last. A real page contains goodText.
func (c *crawler) tally(first, last, parallel int, path func(int) string, goodText string) (t tally) {
	var mu sync.Mutex
	workers.Each(c.t.Context(), last-first+1, parallel, func(_, i int) error {
		page := c.get(path(first + i))
		mu.Lock()
		defer mu.Unlock()

		switch {
		case page.Header.Get("X-Egress-Result") != "", page.StatusCode >= http.StatusTooManyRequests:
			t.marked++
		case strings.Contains(page.body, goodText):
			t.good++
		default:
			t.wrong++
		}
		return nil
	})
	return t
}

// crawlUntilWarned fetches one page after the other until the block page has been confirmed, and
// returns the next page number.
func (w *web) crawlUntilWarned(next int, crawlers ...*crawler) int {
	eventually.True(w, "the warning", func() bool {
		for range 10 {
			crawlers[next%len(crawlers)].get(numbered(next))
			next++
		}
		return w.findingOf(w.client, "unknown_page").Responses > 0
	})
	return next
}

func TestUnknownPage_IsRetriedInItsTierAndItsExitsAreAvoided(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		good, block func(http.ResponseWriter, visit)
		// spared is the number of pages that an exit gets before its block.
		spared int
	}{
		"a page":                {good: productPage, block: holdOnPage, spared: 5},
		"a page from the start": {good: namedProductPage, block: holdOnPage},
		"a redirect":            {good: productPage, block: redirectTo("/verify"), spared: 5},
		"JSON without a phrase": {
			good: func(w http.ResponseWriter, _ visit) {
				sendJSON(w, `{"data":"`+strings.Repeat("real product ", 20)+`"}`)
			},
			block: func(w http.ResponseWriter, _ visit) { sendJSON(w, `{"data":null}`) }, spared: 5,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var blocks atomic.Int32
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.exit < "c" && v.earlier >= c.spared {
					blocks.Add(1)
					c.block(rw, v)
				} else {
					c.good(rw, v)
				}
			})
			w.addExits(eightExits...)
			w.addVendor(sticky(), dear)

			g, _ := w.startStoppedInspector()
			got := g.crawlerWithCookie("").tally(1, 200, 1, numbered, "real product")
			_, paid := w.split()
			if got.wrong > 20 || got.marked > 0 || blocks.Load() > 30 || paid > 0 {
				t.Errorf("%+v, with %d block pages and %d paid requests", got, blocks.Load(), paid)
			}
			w.want("cooldowns", w.cooldowns(), "")

			_, team := w.login(teamToken)
			exits, other := map[string]bool{}, g.crawlerAs(&url.URL{
				Scheme: "http", Host: g.address, User: url.UserPassword("team,inspect", team.Password.Reveal()),
			})
			other.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			for n := range eightExits {
				exits[other.get(numbered(n)).exit()] = true
			}
			w.want("whether another principal uses those exits", fmt.Sprint(exits["a"], exits["b"]), "true true")
		})
	}
}

func TestUnknownPage_IsMarkedButMovesNoSession(t *testing.T) {
	var blocked atomic.Value
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if blocked.Load() == v.exit {
			holdOnPage(rw, v)
		} else {
			namedProductPage(rw, v)
		}
	})
	w.addExits("a", "b", "c")
	g := w.startInspector()
	session, other := g.crawler(",session=1"), g.crawler(",session=2")
	session.tally(1, 5, 1, numbered, "")
	exit := session.get(numbered(6)).exit()

	blocked.Store(exit)
	next := w.crawlUntilWarned(7, session, other)
	other.get(numbered(next))
	got := session.get(numbered(next))
	w.want("the response and its exit", got.String()+" "+got.exit(), "200 1 banned "+exit)
}

func TestUnknownPage_ThatEveryExitGetsIsDeliveredAndSoonNoLongerRetried(t *testing.T) {
	t.Parallel()
	for name, isSpared := range map[string]func(visit) bool{
		"every page":  func(visit) bool { return false },
		"one section": func(v visit) bool { return v.number() > 10 && v.number()%3 == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			var hasChanged atomic.Bool
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if hasChanged.Load() && !isSpared(v) {
					titledPage("Your privacy", "Please accept our cookies")(rw, v)
				} else {
					namedProductPage(rw, v)
				}
			})
			w.addExits(eightExits...)
			c := w.startInspector().crawler("")
			c.tally(1, 10, 1, numbered, "")

			hasChanged.Store(true)
			got := c.tally(11, 200, 1, numbered, "real product")
			if further := len(w.seen()) - 200; got.marked > 0 || further > 40 {
				t.Errorf("%+v, with %d further requests", got, further)
			}
			w.crawlUntilWarned(201, c)
			w.want("cooldowns", w.cooldowns(), "")
		})
	}
}

// The warning can name the shell, because nothing shows which of the two pages is the block.
func TestUnknownPage_ASmallShellIsNotRetriedInFavourOfTheBlockPage(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.exit == "a" {
			titledPage("Hold on", strings.Repeat("We are checking your network. ", 50))(rw, v)
		} else {
			titledPage("The application", `<div id="root"></div>`)(rw, v)
		}
	})
	w.addExits("a", "b", "c", "d")
	c := w.startInspector().crawler("")
	next := w.crawlUntilWarned(1, c)
	w.want("the crawl", fmt.Sprint(c.tally(next, next+39, 1, numbered, "root")), "{30 10 0}")
}

func TestUnknownPage_RepeatedGoodPagesAreNeverRetried(t *testing.T) {
	t.Parallel()
	for name, common := range map[string]func(http.ResponseWriter, visit){
		"one small shell":      titledPage("App", `<div id="root"></div>`),
		"empty search results": titledPage("Search", "Nothing matches your search"),
		"not found":            titledPage("Not found", "This product is gone"),
		"the same redirect":    redirectTo("/discontinued"),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.number()%5 == 0 {
					productPage(rw, v)
				} else {
					common(rw, v)
				}
			})
			w.addExits("a", "b", "c")
			c := w.startInspector().crawlerWithCookie("")
			for n := range 100 {
				w.want("tries and result", c.get(numbered(n)).String()[4:], "1")
			}
		})
	}
}
