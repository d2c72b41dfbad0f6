package runs

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

func TestRun_ForgetsAProxysRefusalOnceItsSiteResponds(t *testing.T) {
	r := New(losses.NewLedger())
	relayed := gatewayapi.Ending{Result: gatewayapi.Relayed}
	refused := r.Begin(get("/"), "shop.test")
	refused.RefusedByProxy(403)

	r.Begin(get("/"), "other.test").Respond(relayed)
	if got := r.State().ProxyRefusal; got != (runapi.ProxyRefusal{Host: "shop.test", Status: 403}) {
		t.Errorf("after another site has responded, the refusal is %+v", got)
	}

	refused.Respond(relayed)
	if got := r.State().ProxyRefusal; got != (runapi.ProxyRefusal{}) {
		t.Errorf("after the site has responded, the refusal is %+v", got)
	}
}
