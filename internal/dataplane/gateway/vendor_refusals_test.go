package gateway_test

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// refusingOnePath is a site whose vendor responds to /refused with that status and those fields.
func refusingOnePath(status int, fields http.Header) func(http.ResponseWriter, visit) {
	return func(w http.ResponseWriter, v visit) {
		if v.isBilled() && v.URL.Path == "/refused" {
			maps.Copy(w.Header(), fields)
			w.WriteHeader(status)
		}
	}
}

func TestVendorRefusal_ConcernsOneRequestWhichAHigherTierMayTake(t *testing.T) {
	t.Parallel()
	for words, respond := range map[string]func(http.ResponseWriter, visit){
		`400 and "x-brd-error: (hidden) needs Premium permissions"`: refusingOnePath(http.StatusBadRequest, http.Header{
			"X-Brd-Error-Code": {"premium"}, "X-Brd-Error": {"acme:secret needs Premium permissions"},
		}),
		`402 and "x-brd-err-code: policy_20140"`: refusingOnePath(http.StatusPaymentRequired, http.Header{
			"X-Brd-Err-Code": {"policy_20140"},
		}),
	} {
		t.Run(words[:3], func(t *testing.T) {
			w := newWeb(t, respond)
			w.addVendor(w.preset("brightdata"), pricedPerRequest)
			w.addExit("last", func(p *fleet.Proxy) { p.Tier = 3 })
			g := w.startInspector()
			c := g.crawler("")

			w.want("the exit of the page before", c.get("/before").exit(), "vendor")
			w.want("the exit of the refused page", c.get("/refused").exit(), "last")
			w.want("the exit of the page after", c.get("/after").exit(), "vendor")
			w.want("billed", w.billed(), "/before /refused /after")

			alone := g.crawler(",name=vendor").get("/refused")
			w.want("without another proxy", alone.Status+": "+alone.body,
				"502 request_refused: the vendor does not allow this request: the vendor responded with status "+
					words+"\n")
			post := g.openShop().ask(http.MethodPost, "/refused", "Host: shop.test\r\nContent-Length: 0\r\n")
			w.want("a POST", post.Status, "502 request_refused")
			w.want("billed", w.billed(), "/before /refused /after /refused /refused")

			session := g.crawler(",session=a")
			w.want("the refused page of a session", session.get("/refused").String(), "502 request_refused")
			w.want("the exit of that session", session.get("/").exit(), "vendor")
		})
	}
}

// A request that waited for its vendor would outlast the test.
func TestVendorRefusal_AHostThatIsAlwaysForbiddenFailsWithoutWaiting(t *testing.T) {
	t.Parallel()
	for refusal, want := range map[string]string{
		"403 Forbidden": "502 upstream_refused",
		restricted:      "502 site_prohibited",
	} {
		t.Run(want, func(t *testing.T) {
			w := newWeb(t, echoExit)
			v := w.addVendor(sticky())
			v.refuse(func(_, host string) string { return map[string]string{"other.test": refusal}[host] })
			c := w.startInspector().crawler(",wait=170")

			w.want("another host before", c.get("/").String(), "200 1")
			for n := range 3 {
				w.want(fmt.Sprint("request ", n), c.get("https://other.test/").String(), want)
			}
			w.want("another host afterwards", c.get("/").String(), "200 1")
		})
	}
}

func TestVendorRefusal_AWrongKeyIsNotCalledAMissingExit(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addUnblocker().refuse(func(string, string) string {
		return "407 Proxy Authentication Required\r\nZyte-Error-Type: /auth/key-not-found"
	})
	got := w.startInspector().crawler(",wait=0").get("/")
	if got.Status != "502 upstream_refused" || !strings.Contains(got.body,
		`rejected the credentials: the vendor responded with status 407 and "Zyte-Error-Type: /auth/key-not-found"`) {
		t.Errorf("got %s: %s", got, got.body)
	}
}
