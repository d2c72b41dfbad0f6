package server

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// grantTurns gives a gateway its next turns, which are permissions to send a request, for the
// rate-limited sites at which it has requests waiting.
func (g *gatewayProtocol) grantTurns(x *exchange, r *http.Request, gateway string) {
	var in gatewayapi.PaceRequest
	if !readMessage(x, r, &in) {
		return
	}
	if !in.Bounded() {
		x.fail(invalid("the message has too many sites, lines or exits"))
		return
	}

	caller := pace.Caller{Gateway: gateway, Shared: g.auth.shared(), Remember: g.rememberRate}
	var out gatewayapi.PaceResponse
	for i := range in.Sites {
		out.Sites = append(out.Sites, g.o.Pace.Grant(caller, &in.Sites[i], g.o.Clock.Now()))
	}
	g.o.OnPace()
	x.json(http.StatusOK, out)
}

// forgetOverruledRates drops the learned rates and the memory of the sites whose Site object has turned
// learning off. The rate that all hosts of a hosting platform share is kept, because the other
// hosts still use it.
func (g *gatewayProtocol) forgetOverruledRates(sites *site.Index) {
	g.o.Pace.Forget(func(key pace.Key, host string) bool {
		_, isPlatform := site.ParsePlatformKey(key.Site)
		return !isPlatform && !sites.Find(key.Namespace, host).Learns()
	})
	g.o.Memory.Forget("", func(namespace, host string) bool { return !sites.Find(namespace, host).Learns() })
}
