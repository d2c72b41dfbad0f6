package gateway_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// lossyLink passes all requests of a gateway to the operator. While losing is set, it loses the responses to reports.
type lossyLink struct {
	losing atomic.Bool
	lost   atomic.Int32
}

func (r *rig) startGatewayBehind(link *lossyLink) *replica {
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.api})
	relay.ErrorLog = log.New(io.Discard, "", 0)
	relay.ModifyResponse = func(resp *http.Response) error {
		if resp.Request.URL.Path != gatewayapi.ReportPath || !link.losing.Load() {
			return nil
		}
		link.lost.Add(1)
		return io.ErrUnexpectedEOF
	}
	s := httptest.NewServer(relay)
	r.Cleanup(s.Close)
	return r.startGateway(func(o *gateway.Options) { o.API = s.URL })
}

func TestUsage_CountsOnceWhenResponsesToReportsAreLost(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*replica, *lossyLink){
		"until the link recovers": func(_ *replica, link *lossyLink) { link.losing.Store(false) },
		"until the gateway exits": func(g *replica, _ *lossyLink) { g.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.addProxy("a")
			var link lossyLink
			g, other := r.startGatewayBehind(&link), r.startGateway()
			g.via("before.test", "")
			other.via("before.test", "")
			r.wantUsage(client.UsageByTarget, "before.test 2 0\n")

			link.losing.Store(true)
			g.via("during.test", "")
			lost := link.lost.Load()
			eventually.True(t, "the report has been repeated", func() bool { return link.lost.Load() >= lost+3 })
			g.via("during.test", "")
			g.via("during.test", "")
			end(g, &link)
			r.wantUsage(client.UsageByPrincipal, "default 5 0\n")
			g.stop()
			r.wantUsage(client.UsageByPrincipal, "default 5 0\n")
		})
	}
}
