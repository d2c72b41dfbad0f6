package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestSignedLinks_ThatHaveLapsedBlockNoExit(t *testing.T) {
	t.Parallel()
	const fresh = 8
	signed := func(n int, ends time.Time) string { return fmt.Sprintf("?expires=%d&sig=%x", ends.Unix(), n) }
	token := func(n int, _ time.Time) string { return fmt.Sprint("?token=", n) }
	for name, c := range map[string]struct {
		query      func(n int, ends time.Time) string
		parameters string
		// dead is the number of lapsed links, and rejections the most that each may cost.
		dead, rejections int
	}{
		"a token":                   {token, "", 40, 3},
		"a token in a session":      {token, ",session=s", 40, 3},
		"a stated end":              {signed, "", 40, 3},
		"a stated end in a session": {signed, ",session=s", 40, 3},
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
