package gateway_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestReplicas_OnlyALoginThatReachesSeveralIsToldToUseASession(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.URL.Path == "/login" {
			http.SetCookie(rw, &http.Cookie{Name: "id", Value: rand.Text(), Path: "/"})
			http.SetCookie(rw, &http.Cookie{Name: "consent", Value: "the-same-for-every-login", Path: "/"})
		}
	})
	w.addExits("a", "b", "c")
	first, second := w.startInspector(), w.startInspector()
	logIn := func(c *crawler, host string) {
		c.do(http.MethodPost, "https://"+host+"/login", strings.NewReader("user=1"))
	}
	crawlers := func(parameters string) [2]*crawler {
		return [2]*crawler{first.withCookies(parameters), second.withCookies(parameters)}
	}
	apart, inSession, split := crawlers(""), crawlers(",session=s"), crawlers("")
	inSession[1].Jar = inSession[0].Jar
	split[1].Jar = split[0].Jar
	logIn(apart[0], "auth.test")
	logIn(apart[1], "auth.test")
	logIn(inSession[0], "auth.test")
	logIn(split[0], "shop.test")

	var found []string
	eventually.True(t, "a finding is reported", func() bool {
		for i := range split {
			apart[i].get("https://auth.test/page")
			inSession[i].get("https://auth.test/page")
			split[i].get("/page")
		}

		status, err := w.client.SiteStatus(w.Context())
		w.must(err)
		for _, f := range status.Findings {
			found = append(found, f.Target+" "+f.Conclusion)
		}
		return len(found) > 0
	})
	w.want("findings", fmt.Sprint(found), "[shop.test split_login]")
}
