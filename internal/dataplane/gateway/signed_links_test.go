package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestSignedLinks_ThatHaveLapsedBlockNoExit(t *testing.T) {
	t.Parallel()
	const fresh = 8
	signed := func(n int, ends time.Time) string { return fmt.Sprintf("?expires=%d&sig=%x", ends.Unix(), n) }
	revoked := func(n int, _ time.Time) string { return signed(n, time.Now().Add(time.Hour)) }
	endless := func(n int, _ time.Time) string { return fmt.Sprint("?sig=", n) }
	for name, c := range map[string]struct {
		query      func(n int, ends time.Time) string
		parameters string
		// dead is the number of lapsed links, and rejections the most that each may cost.
		dead, rejections int
	}{
		"no stated end":              {endless, "", 40, 3},
		"no stated end in a session": {endless, ",session=s", 40, 3},
		"very many without an end":   {endless, "", 250, 3},
		"an end that has not come":   {revoked, "", 40, 3},
		"a stated end":               {signed, "", 40, 3},
		"a stated end in a session":  {signed, ",session=s", 40, 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				if !strings.HasPrefix(v.URL.Path, "/fresh/") || v.URL.Query().Has("_") {
					rw.WriteHeader(http.StatusForbidden)
				}
			})
			w.addExits("a", "b")
			g, _ := w.startStoppedInspector() // A pause of an exit never ends.
			client := g.crawler(c.parameters + withoutLateTries)
			fetch := func(album string, count int, ends time.Time, want string) {
				for n := range count {
					link := fmt.Sprint("/", album, "/", n, c.query(n, ends))
					if got := client.get(link); fmt.Sprint(got.StatusCode) != want {
						t.Fatalf("%s: got %v, want %s", link, got, want)
					}
				}
			}

			fetch("fresh", fresh, time.Now().Add(time.Hour), "200")
			fetch("lapsed", c.dead, time.Now().Add(-time.Hour), "403")
			fetch("fresh/next", fresh, time.Now().Add(time.Hour), "200")
			if rejected := len(w.seen()) - 2*fresh; rejected > c.rejections*c.dead || w.count("/") > 5 {
				t.Errorf("the site has rejected %d requests, %d of them for its front page", rejected, w.count("/"))
			}
			w.want("in cooldown", w.cooling(), "")
		})
	}
}

func TestSignedLinks_ABlockPageInPlaceOfTheUsualRefusalBlamesTheExit(t *testing.T) {
	t.Parallel()
	const usual = "<Error><Code>MissingKey</Code></Error>"
	for name, c := range map[string]struct{ page, rule string }{
		"a block page":         {"<html><title>Request blocked</title></html>", "PerRequest/exit-is-paused"},
		"a much longer page":   {usual + strings.Repeat("Blocked. ", 10), "PerRequest/exit-is-paused"},
		"another request's ID": {usual + "<Id>1234</Id>", "AfterControl/new-url-is-refused"},
	} {
		t.Run(name, func(t *testing.T) {
			var refusesAll atomic.Bool
			w := newWeb(t, func(rw http.ResponseWriter, v visit) {
				switch {
				case refusesAll.Load():
					rw.WriteHeader(http.StatusForbidden)
					fmt.Fprint(rw, c.page)
				case v.URL.Path == "/":
					rw.WriteHeader(http.StatusForbidden)
					fmt.Fprint(rw, usual)
				}
			})
			w.addExits("a")
			g, _ := w.startStoppedInspector()
			client := g.crawler(withoutLateTries)

			// The gateway fetches the front page after the fourth link and after the eighth.
			for n := 1; n <= 8; n++ {
				client.get(fmt.Sprintf("/files/%d?sig=%[1]d", n))
				if n%4 == 0 {
					eventually.True(t, "the front page has been refused", func() bool {
						return strings.HasSuffix(w.decisions(fmt.Sprint("/files/", n)), ": 403")
					})
				}
			}

			refusesAll.Store(true)
			client.get("/files/9?sig=9")
			if got := w.decisions("/files/9"); !strings.HasPrefix(got, "403 "+c.rule) {
				t.Errorf("got\n%s\nwant the rule %s", got, c.rule)
			}
		})
	}
}
