package audit_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

func (c *crawl) askAs(principal, url string, fields ...string) request {
	m := message(url, fields...)
	return request{&c.Log, m, c.Ask(audit.Request{Message: m, Principal: principal})}
}

func TestCheck_APrincipalCostsNoOtherAPage(t *testing.T) {
	playPairs(t, "R61", map[string]pair{
		"a limit on a key turns only its own principal away": func(c *crawl, bad bool) {
			c.terms.FlawlessProxies = true
			c.askAs("a", "/1", "X-Api-Key: "+secret).finish("a", http.StatusForbidden)
			c.Answer(c.askAs(pick(bad, "b", "a"), "/2").number, http.StatusServiceUnavailable, "")
		},
		"failing URLs cost only their own principal tries": func(c *crawl, bad bool) {
			for page := range 3 {
				c.askAs("a", fmt.Sprint("/", page)).finish("a", http.StatusInternalServerError)
			}
			c.askAs(pick(bad, "b", "a"), "/next").finish("a", http.StatusInternalServerError)
		},
	})
}
