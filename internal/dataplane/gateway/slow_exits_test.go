package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// startWithSlowResponses returns a gateway with four exits. Its clock moves only for the visits
// that are slow.
func startWithSlowResponses(t *testing.T, isSlow func(visit) bool) inspector {
	stopped := clocktesting.NewFakeClock(time.Now())
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if isSlow(v) {
			stopped.Step(900 * time.Millisecond)
		}
		if v.URL.Path == "/login" {
			http.SetCookie(w, &http.Cookie{Name: "id", Value: "the-cookie-of-a-user"})
		}

		if page, redirects := strings.CutPrefix(v.URL.Path, "/to"); redirects {
			http.Redirect(w, v.Request, page, http.StatusFound)
			return
		}
		echoExit(w, v)
	})

	w.addExits("a", "b", "c", "d")
	return w.startInspector(func(o *gateway.Options) { o.Clock = stopped })
}

func isExitD(v visit) bool { return v.exit == "d" }

// sharesOf fetches so many pages in turn, and counts them by their exits.
func sharesOf(pages int, fetch func(n int) got) map[string]int {
	shares := map[string]int{}
	for n := range pages {
		shares[fetch(n).body]++
	}
	return shares
}

func TestSlowExits_TheHeavyPagesOfOneUserMakeNoExitSlow(t *testing.T) {
	t.Parallel()
	for name, parameters := range map[string]string{"a login": "", "a session": ",session=s"} {
		t.Run(name, func(t *testing.T) {
			g := startWithSlowResponses(t, func(v visit) bool { return strings.HasPrefix(v.URL.Path, "/report/") })
			guest, user := g.crawler(""), g.withCookies(parameters)
			sharesOf(20, func(n int) got { return guest.get(numbered(n)) })
			exit := user.do(http.MethodPost, "/login", nil).body
			reports := sharesOf(10, func(n int) got { return user.get(fmt.Sprint("/report/", n)) })
			g.want("the reports through the user's exit", fmt.Sprint(reports[exit]), "10")

			// The exit is busy for as long as the gateway looks for a control page through it. A slow
			// exit would never get its share, because the clock stands still.
			last := 20
			next := func(int) got { last++; return guest.get(numbered(last)) }
			eventually.True(t, "the user's exit gets a quarter of the pages", func() bool { return sharesOf(40, next)[exit] == 10 })
		})
	}
}

func TestSlowExits_NewSessionsAvoidAnExitThatIsSlowForOtherSessions(t *testing.T) {
	g := startWithSlowResponses(t, isExitD)
	inSession := func(session int) got {
		c := g.crawler(fmt.Sprint(",session=s", session))
		c.get(numbered(2 * session))
		return c.get(numbered(2*session + 1))
	}
	if shares := sharesOf(24, inSession); shares["d"] > 3 {
		t.Errorf("the shares are %v", shares)
	}
}

func TestSlowExits_ACrawlWhosePagesAllRedirectPassesASlowExitOver(t *testing.T) {
	c := startWithSlowResponses(t, isExitD).crawler("")
	if shares := sharesOf(40, func(n int) got { return c.get("/to" + numbered(n)) }); shares["d"] > 5 {
		t.Errorf("the shares are %v", shares)
	}
}
