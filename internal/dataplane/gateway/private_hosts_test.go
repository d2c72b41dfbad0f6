package gateway_test

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
)

func allowing(prefix string) func(*gateway.Options) {
	return func(o *gateway.Options) { o.Destinations.Allow = []netip.Prefix{netip.MustParsePrefix(prefix)} }
}

// The exit leads every destination to the test's own site, so none of these hosts is ever dialled.
func TestPrivateHosts_ReachNoProxyAndGetAdviceOnNoProxy(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector(allowing("127.0.0.0/8"))

	for _, host := range []string{"search.default.svc.cluster.local", "Splash.", "DB.Internal.", "10.9.0.5"} {
		for _, parameters := range []string{"", ",inspect", ",mirror"} {
			for _, line := range []string{"GET http://" + host + ":9200/", "CONNECT " + host + ":443"} {
				got := g.send(line, g.credentials(parameters))
				if got.Status != "403 destination_prohibited" {
					t.Fatalf("%s with %q: got %s", line, parameters, got.Status)
				}
				if advice := text(got.Response); !strings.HasPrefix(advice, "add the destination to NO_PROXY") {
					t.Errorf("%s with %q: the advice is %q", line, parameters, advice)
				}
			}

			user, password, _ := strings.Cut(g.credentials(parameters), ":")
			socks := g.crawlerAs(&url.URL{Scheme: "socks5", Host: g.address, User: url.UserPassword(user, password)})
			if _, err := socks.Get("http://" + host); err == nil || !strings.Contains(err.Error(), "not allowed") {
				t.Errorf("%s over SOCKS5 with %q: got %v", host, parameters, err)
			}
		}
	}
	w.want("connections through the proxy", fmt.Sprint(w.connections.Load()), "0")
}

func TestPrivateHosts_ANamePassesIfAPrivateRangeIsAllowed(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector(allowing("10.9.0.0/16"))
	w.want("the response", g.crawler("").get("http://shop.staging.svc/").String(), "200 1")
}
