package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestBlocks_AServerErrorDoesNotShowThatAnExitWorks(t *testing.T) {
	t.Parallel()
	for _, status := range []int{500, 502, 503, 504, 522} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.URL.Path == "/failing" {
					w.WriteHeader(status)
					return
				}
				w.WriteHeader(http.StatusForbidden)
			})
			w.addExits("a", "b")
			w.setSite(site.Spec{ControlPath: "/control"})

			g := w.startInspector()
			for _, exit := range []string{"a", "b"} {
				c := g.crawler(",wait=0,name=" + exit)
				w.want("a server error", c.get("/failing").String(), fmt.Sprint(status, " 1"))
				w.want("a page", c.get("/").String(), "403 1 banned")
			}

			w.want("blocked groups", fmt.Sprint(g.Stats().BlockedGroups), "1")
			w.want("a server error through the blocked group",
				g.crawler(",wait=0").get("/failing").String(), fmt.Sprint(status, " 1"))
			w.want("blocked groups after it", fmt.Sprint(g.Stats().BlockedGroups), "1")
			w.wantNoBan(5)
		})
	}
}

func TestBlocks_OnlyAGETWithoutSecretsIsSentAgainAfterItHasSucceededElsewhere(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, field string
		repeated      bool
	}{
		"HEAD":                   {method: "HEAD"},
		"OPTIONS":                {method: "OPTIONS"},
		"GET with a cookie":      {method: "GET", field: "Cookie"},
		"GET with authorization": {method: "GET", field: "Authorization"},
		"GET":                    {method: "GET", repeated: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if v.exit == "a" && v.earlier == 0 {
					w.WriteHeader(http.StatusForbidden)
				}
			})
			w.addExits("a", "b")

			g := w.startInspector()
			w.want("the tunnel that makes b the busier exit", g.connect("other.test", ",name=b").proxy, "b")
			checker := g.crawler("")
			if c.field != "" {
				checker.header.Set(c.field, "secret")
			}
			w.want("the link", checker.do(c.method, "/unsubscribe", nil).String(), "200 2")
			w.want("a page that waits for any control request", g.crawler(",name=a").get("/").String(), "200 1")

			var got []string
			for _, v := range w.seen() {
				if v.exit == "a" && v.URL.Path == "/unsubscribe" {
					got = append(got, v.Method)
				}
			}

			want := c.method
			if c.repeated {
				want += " GET"
			}
			w.want("requests through a", strings.Join(got, " "), want)
		})
	}
}
