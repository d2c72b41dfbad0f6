package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const priceClass = `class="price"`

func under(prefix string) func(int) string {
	return func(n int) string { return fmt.Sprint(prefix, n) }
}

func sendAs(w http.ResponseWriter, mediaType, body string) {
	w.Header().Set("Content-Type", mediaType)
	io.WriteString(w, body)
}

func sendJSON(w http.ResponseWriter, body string) { sendAs(w, "application/json", body) }

func sendItem(w http.ResponseWriter, v visit, class string) {
	fmt.Fprintf(w, "<html><title>Item %d</title><b %s>12</b></html>", v.number(), class)
}

func TestExpect_AListingNeitherClearsNorUsesAnExitThatHasLackedTheText(t *testing.T) {
	t.Parallel()
	// An item with a key in its URL cannot be a control, so its exit stays in use.
	for name, query := range map[string]string{"with a control": "", "without a control": "?token=secret"} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				switch {
				case v.exit == "a":
					holdOnPage(rw, v)
				case strings.HasPrefix(v.URL.Path, "/item/"):
					sendItem(rw, v, priceClass)
				default:
					titledPage("Listing", "Some items")(rw, v)
				}
			})
			w.addExits(eightExits...)
			w.setSite(expectingText(priceClass, "/item/"))
			g, _ := w.startStoppedInspector()
			c := g.crawler("")

			item := func(n int) string { return fmt.Sprint("/item/", n, query) }
			w.want("items", fmt.Sprint(c.tally(1, 8, 1, item, priceClass)), "{8 0 0}")
			w.want("listings", fmt.Sprint(c.tally(1, 16, 1, under("/list/"), "Some items")), "{16 0 0}")
		})
	}
}

func TestExpect_JudgesDataBelowItsPath(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(http.ResponseWriter){
		"null":          func(w http.ResponseWriter) { sendJSON(w, `{"data": null}`) },
		"plain text":    func(w http.ResponseWriter) { sendAs(w, "text/plain", "Try again") },
		"an empty body": func(http.ResponseWriter) {},
		"204":           func(w http.ResponseWriter) { w.WriteHeader(http.StatusNoContent) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if v.exit < "c" {
					block(rw)
				} else {
					sendJSON(rw, `{"data": {"price": 12}}`)
				}
			})
			w.addExits(eightExits...)
			w.setSite(site.Spec{Expect: []site.ExpectedText{{Pattern: `"price": \d`, PathPrefix: "/api/"}}})
			w.want("the crawl", fmt.Sprint(w.startInspector().crawler("").tally(1, 60, 4, under("/api/"), "price")), "{60 0 0}")
		})
	}
}

func TestExpect_OtherFilesBelowThePathOfAnHTMLTextAreNotLost(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if mediaType := v.URL.Query().Get("type"); mediaType != "" {
			sendAs(rw, mediaType, `{"file":true}`)
		} else {
			sendItem(rw, v, priceClass)
		}
	})
	w.addExits("a", "b", "c", "d")
	w.addVendor(sticky(), dear)
	w.setSite(expectingText(priceClass, "/item/"))
	g, _ := w.startStoppedInspector()
	c := g.crawler("")
	c.get("/item/0")

	for mediaType, retries := range map[string]int{"image/png": 0, "application/pdf": 0, "application/json": 8 * 3} {
		tries := 0
		for n := range 30 {
			got := c.get(fmt.Sprint("/item/", n, "?type=", mediaType))
			w.want("the mark of "+mediaType, got.Header.Get("X-Egress-Result"), "")
			tries += int(got.Header.Get("X-Egress-Tries")[0] - '0')
		}
		w.want("the retries of "+mediaType, fmt.Sprint(tries-30), fmt.Sprint(retries))
	}
	_, paid := w.split()
	w.want("paid requests", fmt.Sprint(paid), "0")
}

func TestExpect_ARenamedClassIsNamedAndCostsNoExit(t *testing.T) {
	t.Parallel()
	for _, parallel := range []int{1, 8} {
		t.Run(fmt.Sprint(parallel, " at a time"), func(t *testing.T) {
			var isRenamed atomic.Bool
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if isRenamed.Load() {
					sendItem(rw, v, `class="cost"`)
				} else {
					sendItem(rw, v, priceClass)
				}
			})
			w.addExits("a", "b", "c", "d")
			w.addVendor(sticky(), dear)
			w.setSite(expectingText(priceClass, "/item/"))
			g := w.startInspector()
			c := g.crawler("")
			c.tally(1, 13, parallel, under("/item/"), priceClass)

			isRenamed.Store(true)
			w.want("the crawl", fmt.Sprint(c.tally(14, 113, parallel, under("/item/"), priceClass)), "{0 0 100}")
			if own, paid := w.split(); own > 200 || paid > 0 {
				t.Errorf("%d own and %d paid requests", own, paid)
			}
			eventually.True(t, "the finding names the text and a page", func() bool {
				f := w.findingOf(w.client, "rule_matches_all")
				return f.Sign == `expect 'class="price"'` && strings.HasPrefix(f.Title, "Item ")
			})
			w.want("cooldowns and blocked groups", fmt.Sprint(w.cooldowns(), g.Stats().BlockedGroups), "0")

			isRenamed.Store(false)
			w.want("the crawl afterwards", fmt.Sprint(c.tally(1, 8, 1, under("/item/"), priceClass)), "{8 0 0}")
			eventually.True(t, "the finding ends", func() bool { return w.findingOf(w.client, "rule_matches_all").Sign == "" })
		})
	}
}

// newWebThatBlocksItsPool returns a web whose site sends a block page to all but the vendor once the flag is set.
func newWebThatBlocksItsPool(t *testing.T) (*web, *atomic.Bool) {
	var isBlocked atomic.Bool
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if isBlocked.Load() && !v.paid() {
			holdOnPage(rw, v)
		} else {
			sendItem(rw, v, priceClass)
		}
	})
	w.addExits("a", "b")
	w.addVendor(sticky(), dear)
	w.setSite(expectingText(priceClass, "/item/"))
	return w, &isBlocked
}

func TestExpect_OneBlockPageForTheWholePoolStillLeadsToTheNextTier(t *testing.T) {
	w, isBlocked := newWebThatBlocksItsPool(t)
	c := w.startInspector().crawler(withoutLateTries)
	c.tally(1, 4, 1, under("/item/"), priceClass)

	isBlocked.Store(true)
	w.want("the crawl", fmt.Sprint(c.tally(5, 14, 1, under("/item/"), priceClass)), "{10 0 0}")
}

func TestExpect_ARequestWithoutAWaitMovesUpWhileTheTestOfThePoolIsOverdue(t *testing.T) {
	w, isBlocked := newWebThatBlocksItsPool(t)
	late := &lateTimers{FakeClock: clocktesting.NewFakeClock(time.Now())}
	c := w.startInspector(func(o *gateway.Options) { o.Clock = late }).crawler(withoutLateTries)
	c.tally(1, 4, 1, under("/item/"), priceClass)

	isBlocked.Store(true)
	for n := 5; n < 25; n++ {
		w.want("a page", fmt.Sprint(c.tally(n, n, 1, under("/item/"), priceClass)), "{1 0 0}")
		late.ahead.Add(int64(30 * time.Millisecond))
	}
}

func TestExpect_AnEditedTextFreesTheExitsThatHaveLackedIt(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) { sendItem(rw, v, priceClass) })
	w.addExits("a", "b")
	w.setSite(site.Spec{MaxTries: 1, Expect: []site.ExpectedText{{Text: "prise", PathPrefix: "/item/"}}})
	c := w.startInspector().crawler("")
	suspected := c.get("/item/1").exit()

	w.setSite(expectingText(priceClass, "/item/"))
	n := 0
	eventually.True(t, "the exit gets pages again", func() bool {
		n++
		return c.get(under("/list/")(n)).exit() == suspected
	})
}
