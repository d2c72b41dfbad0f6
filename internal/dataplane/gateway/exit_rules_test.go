package gateway_test

import (
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestExitRule_SaysWhyARequestGotNoExit(t *testing.T) {
	for want, c := range map[string]struct {
		site       site.Spec
		first      string
		parameters string
	}{
		"":                    {first: "/"},
		"Exit/is-paused":      {first: "/limited"},
		"Exit/site-is-paced":  {first: "/", site: site.Spec{RateLimit: site.RateLimit{Total: onceAnHour}}},
		"Exit/none-matches":   {first: "/", parameters: ",name=missing"},
		"Exit/pin-is-unknown": {first: "/", parameters: ",pin/ns/missing"},
	} {
		t.Run(want, func(t *testing.T) {
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				if c.first == "/limited" {
					w.Header().Set("Retry-After", "86400")
					w.WriteHeader(http.StatusTooManyRequests)
				}
			})
			w.addExits("a")
			w.setSite(c.site)

			g := w.startInspector()
			g.crawler(",wait=0").get(c.first)
			g.crawler(",wait=0" + c.parameters).get("/page")
			w.want("the rule", w.recentRequest("/page").ExitRule, want)
		})
	}
}
