package gateway_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// withZytesField responds to every request with that status and that type of error.
func withZytesField(status int, errorType string) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, _ visit) {
		w.Header().Set("Zyte-Error-Type", errorType)
		w.WriteHeader(status)
	}
}

func TestUnblocker_OnlyItsOwnErrorsAreFreeAndEveryTryIsShown(t *testing.T) {
	t.Parallel()
	zyte := func(w *web) *v1alpha1.Rotating { return w.preset("zyte") }
	stored := func(*web) *v1alpha1.Rotating {
		own := v1alpha1.VendorMatch{Header: &v1alpha1.HeaderMatch{Name: "Zyte-Error-Type"}}
		return &v1alpha1.Rotating{Errors: []v1alpha1.VendorError{{Meaning: v1alpha1.MeaningNoExit, Match: own}}}
	}

	another := func(w *web) *v1alpha1.Rotating {
		spec := w.preset("brightdata")
		spec.FreeErrors = true
		return spec
	}

	limit := withZytesField(http.StatusTooManyRequests, "/limits/over-user-limit")
	for name, c := range map[string]struct {
		spec    func(*web) *v1alpha1.Rotating
		respond func(http.ResponseWriter, visit)
		want    string
		// tries counts the requests that the vendor gets, and billed those that cost their price.
		tries, billed int64
	}{
		"a ban":                   {zyte, withZytesField(520, "/download/temporary-error"), "502 no_exit", 2, 0},
		"a limit beyond the wait": {zyte, limit, "503 vendor_limited", 1, 0},
		"a suspended account": {
			zyte, withZytesField(http.StatusForbidden, "/auth/account-suspended"),
			"503 account_exhausted", 1, 0,
		},
		"a reset": {
			zyte, func(http.ResponseWriter, visit) { panic(http.ErrAbortHandler) },
			"502 connection_terminated", 2, 2,
		},
		"a page with the vendor's field": {
			zyte, withZytesField(http.StatusOK, "/limits/over-user-limit"), "200 1", 1, 1,
		},
		"the rules of a stored vendor": {stored, limit, "502 no_exit", 2, 2},
		"a field of another vendor":    {another, limit, "429 2 rate_limited", 2, 2},
		"a 404 with such a field": {
			another, withZytesField(http.StatusNotFound, "/download/temporary-error"), "404 1", 1, 1,
		},
	} {
		for _, url := range []string{"https://shop.test/", "http://shop.test/"} {
			t.Run(name+" for "+url, func(t *testing.T) {
				w := newWeb(t, c.respond)
				w.addVendor(c.spec(w), pricedPerRequest)
				spec := &budget.Spec{
					ID: "uid", Namespace: "ns", Name: "acme", Period: budget.Month,
					Measure: budget.Cost, Limit: int64(money.Unit),
				}
				w.budgets.SetBudgets([]*budget.Spec{spec})
				w.want("the response", w.startInspector().crawler(",wait=0").get(url).String(), c.want)
				w.want("requests at the vendor", fmt.Sprint(len(w.seen())), fmt.Sprint(c.tries))

				cost := money.Amount(c.billed) * requestPrice
				w.awaitBill(func(u client.UsageCost) bool {
					return u.Connections == 1 && u.Results.Tries == c.tries && u.TrafficCost == cost.String()
				})
				eventually.True(t, "the Budget has spent the bill", func() bool { return w.spent(spec).Cost == cost })
				w.want("in cooldown", w.cooling(), "")
			})
		}
	}
}

func TestUnblocker_ATimeoutIsCharged(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, func(_ http.ResponseWriter, v visit) { <-v.Context().Done() })
	spec := w.preset("zyte")
	spec.ResponseTimeout = v1alpha1.NewDuration(time.Second)
	w.addVendor(spec, pricedPerRequest)
	w.want("the response", w.startInspector().crawler(",wait=0").get("/").String(), "504 http_response_timeout")
	w.awaitBill(func(u client.UsageCost) bool { return u.Results.Tries == 2 && u.TrafficCost == "0.002" })
}

func TestUnblocker_APostThatMeetsItsLimitIsNotSentAgain(t *testing.T) {
	w := newWeb(t, withZytesField(http.StatusTooManyRequests, "/limits/over-domain-limit"))
	w.addUnblocker()
	resp := w.startInspector().openShop().ask(http.MethodPost, "/", "Host: shop.test\r\nContent-Length: 0\r\n")
	w.want("the response", resp.Status+" "+resp.Header.Get("Retry-After"), "503 vendor_limited 2")
	w.want("billed", w.billed(), "/")
}

func TestUnblocker_AHigherTierServesARequestThatCannotWaitForItsLimit(t *testing.T) {
	w := newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.isBilled() {
			withZytesField(http.StatusServiceUnavailable, "/limits/over-global-limit")(rw, v)
		}
	})
	w.addUnblocker()
	w.addExit("last", func(p *fleet.Proxy) { p.Tier = 3 })
	w.want("the exit", w.startInspector().crawler(",wait=0").get("/").exit(), "last")
}

func TestVendorLimit_ATunnelGetsItsEndAndTheVendorIsLeftAloneUntilThen(t *testing.T) {
	w := newWeb(t, echoExit)
	v := w.addVendor(w.preset("brightdata"))
	v.refuse(func(string, string) string {
		return "429 Too Many Requests\r\nx-brd-err-code: client_10110\r\nRetry-After: 300"
	})

	g := w.startInspector()
	for _, parameters := range []string{",wait=0", ",wait=0,session=a"} {
		refused := g.openPlain(parameters)
		if wait, err := time.ParseDuration(refused.Header.Get("Retry-After") +
			"s"); refused.Status != "503 vendor_limited" || err != nil || wait < time.Minute {
			t.Errorf("a tunnel with %q got %s and %v", parameters, refused.Status, refused.Header)
		}
	}
	w.want("connections at the vendor", fmt.Sprint(len(v.connections())), "1")
}

func TestUnblocker_ServesSlowClientsOnOtherPorts(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, echoExit)
	w.addVendor(sticky(), pricedPerRequest)
	w.addExit("a")
	w.ban("a", "hard.test")
	g := w.startInspector()
	w.want("the exit of the session", g.crawler(",session=bound").get("https://hard.test/").exit(), "vendor")

	slow := map[string]*tunnel{}
	for parameters, host := range map[string]string{
		",name=vendor": "shop.test", ",pin/ns/vendor": "shop.test",
		",session=bound": "shop.test", "": "hard.test",
	} {
		slow[host+parameters] = g.send("CONNECT "+host+":8443", g.credentials(",inspect"+parameters))
	}

	// The gateway connects for this client only once it has been silent for as long as the others.
	greeting, _ := g.open("mail.test:25", nil).in.ReadString('\n')
	w.want("a server that speaks first, through another proxy", greeting, "220 hello\r\n")
	for name, c := range slow {
		host, _, _ := strings.Cut(name, ",")
		if err := tls.Client(c.Conn, &tls.Config{ServerName: host, RootCAs: w.trusted}).Handshake(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
