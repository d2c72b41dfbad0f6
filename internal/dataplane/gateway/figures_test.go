package gateway_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// awaitShop repeats step until describe says want about the activity of shop.test.
func (r *rig) awaitShop(want string, step func(), describe func(client.ActivityRow) any) {
	r.Helper()
	eventually.Succeeds(r, "the activity of the shop", func() error {
		step()
		activity, err := r.client.Activity(r.Context(), client.ActivityQuery{Site: "shop.test"})
		if err != nil || len(activity.Rows) == 0 {
			return fmt.Errorf("there is no row: %w", err)
		}
		if got := fmt.Sprint(describe(activity.Rows[0])); got != want {
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return nil
	})
}

func unapplied(row client.ActivityRow) any { return fmt.Sprint(row.Requests, row.UnappliedSites) }

var politeSite = site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1000, Seconds: 1}}, Robots: "examplebot"}

func TestActivity_NamesWhatASiteCannotApplyToEachKindOfTraffic(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, _ visit) { fmt.Fprint(rw, "site") })
	w.addExits("a")
	w.setSite(politeSite)
	g, idle := w.startInspector(), func() {}
	g.crawler("").get("/")
	w.awaitShop("1 []", idle, unapplied)
	g.send("GET http://shop.test/", g.credentials(""))
	w.awaitShop("2 [{ns shop [robots] false}]", idle, unapplied)
	kept := g.send("CONNECT shop.test:80", g.credentials(""))
	w.awaitShop("3 [{ns shop [rateLimit robots] false}]", idle, unapplied)

	// A new operator has not seen the tunnel open, just as if that had happened long ago.
	w.stopAPI()
	w.startOperator()
	w.awaitShop("0 [{ns shop [rateLimit robots] false}]", func() { kept.works() }, unapplied)
}

func TestActivity_ReportsAClientThatKeepsRejectingTheCABesideOneThatWorks(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a")
	g := w.startInspector()
	g.crawler("").get("/")

	for range 3 {
		secure := tls.Client(g.open("shop.test:443", nil).Conn, &tls.Config{
			ServerName: "shop.test", RootCAs: x509.NewCertPool(),
		})
		if secure.Handshake() == nil {
			t.Fatal("the client has accepted the certificate")
		}
	}

	w.awaitShop("[rejects_ca false]", func() {}, func(row client.ActivityRow) any {
		var found []any
		for _, f := range row.Findings {
			found = append(found, f.Conclusion, f.Unsure)
		}
		return found
	})
}

func TestRequests_TellTheWaitApartFromTheFetch(t *testing.T) {
	var stopped *clocktesting.FakeClock
	started := make(chan struct{})
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		<-started
		stopped.Step(30 * time.Millisecond)
		echoExit(rw, v)
	})
	w.addExits("a")
	w.ban("a", "shop.test")

	g, stopped := w.startStoppedInspector()
	close(started)
	done := inBackground(func() got { return g.crawler("").get("/page") })
	tick := func() { stopped.Step(100 * time.Millisecond) }
	w.awaitShop("1", tick, func(row client.ActivityRow) any { return len(row.Waiting) })
	w.must(w.client.ClearCooldowns(t.Context(), "ns", "a", "shop.test"))
	w.want("the response", (<-done).String(), "200 1")

	request := w.recentRequest("/page")
	if request.WaitMillis == 0 || request.DurationMillis != request.WaitMillis+30 {
		t.Errorf("the request has waited for %d of %d ms", request.WaitMillis, request.DurationMillis)
	}

	w.awaitShop(fmt.Sprint(request.DurationMillis, 30), tick, func(row client.ActivityRow) any {
		if row.Inspected == nil {
			return nil
		}
		return fmt.Sprint(row.Inspected.LatencyMillis, row.Inspected.FetchMillis)
	})
}
