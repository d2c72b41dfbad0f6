package gateway_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func signedLink(exit string, n int) string {
	return fmt.Sprintf("/video/%d.ts?md5=%.16x", n, sha256.Sum256([]byte(fmt.Sprint(exit, n))))
}

func TestTiedLinks_StayOnTheExitThatHasGotTheirPlaylist(t *testing.T) {
	t.Parallel()
	const links = 20
	for name, addExits := range kindsOfExits {
		for _, scheme := range []string{"http", "https"} {
			t.Run(name+" with "+scheme, func(t *testing.T) {
				var rejections atomic.Int32
				w := newWeb(t, func(rw http.ResponseWriter, v visit) {
					var n int
					if _, err := fmt.Sscanf(v.URL.Path, "/video/%d.ts", &n); err != nil {
						io.WriteString(rw, v.exit)
					} else if v.URL.RequestURI() != signedLink(v.exit, n) {
						rejections.Add(1)
						rw.WriteHeader(http.StatusForbidden)
					}
				})
				addExits(w)

				g, _ := w.startStoppedInspector() // a request that is held for a pause never ends
				c, origin := g.crawler(""), scheme+"://shop.test"
				exit := c.get(origin + "/playlist").body
				for n := range links {
					// A request for a full proxy looks again only when time passes.
					eventually.True(t, "the last lease is given back", func() bool { return w.ledger.Live() == 0 })
					w.want("a link", fmt.Sprint(c.get(origin+signedLink(exit, n)).StatusCode), "200")
				}

				if got := rejections.Load(); got > 2 {
					t.Errorf("the site has rejected %d requests", got)
				}
			})
		}
	}
}

func TestTiedLinks_RefusalsByChanceKeepNoCrawlOnOneExit(t *testing.T) {
	var refused atomic.Int32
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		isLink := strings.HasPrefix(v.URL.Path, "/video/")
		if isLink && v.exit != "a" && refused.Add(1) <= 2 {
			rw.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExits("a", "b", "c")

	// With the real clock, a busy machine can make an exit look slow, and the gateway then passes
	// it over.
	g, _ := w.startStoppedInspector()
	c := g.crawler("")
	for c.get("/playlist").exit() != "a" {
	}

	var exits []string
	for n := range 45 {
		exits = append(exits, c.get(signedLink("", n)).exit())
	}
	w.want("the exits of the first links", fmt.Sprint(distinct(exits[:20])), "1")
	w.want("the exits of the last links", fmt.Sprint(distinct(exits[39:])), "3")
}
