package gateway_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// lossyLink passes all requests of a gateway to the operator. While losing is set, it loses the
// responses for path, or else to reports.
type lossyLink struct {
	path   string
	losing atomic.Bool
	lost   atomic.Int32
}

func (r *rig) startGatewayBehind(link *lossyLink, change ...func(*gateway.Options)) *replica {
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.api})
	relay.ErrorLog = log.New(io.Discard, "", 0)
	relay.ModifyResponse = func(resp *http.Response) error {
		if resp.Request.URL.Path != cmp.Or(link.path, gatewayapi.ReportPath) || !link.losing.Load() {
			return nil
		}
		link.lost.Add(1)
		return io.ErrUnexpectedEOF
	}

	s := httptest.NewServer(relay)
	r.Cleanup(s.Close)
	return r.startGateway(append(change, func(o *gateway.Options) { o.API = s.URL })...)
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

func TestOperator_CallsThatFailAreCountedAndLoggedOnce(t *testing.T) {
	t.Parallel()
	for call, path := range map[string]string{
		"report": gatewayapi.ReportPath, "pace": gatewayapi.PacePath, "lease": gatewayapi.LeasePath,
	} {
		t.Run(call, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.setSite(site.Spec{RateLimit: site.RateLimit{Total: site.Rate{Count: 1000, Seconds: 1}}})
			link, lines := lossyLink{path: path}, make(chan string, 100)
			clock := clocktesting.NewFakeClock(time.Now())
			g := w.startGatewayBehind(&link, func(o *gateway.Options) {
				o.Clock = clock
				o.Log = funcr.New(func(_, line string) {
					if strings.Contains(line, `"call"="`+call+`"`) {
						lines <- line
					}
				}, funcr.Options{})
			})

			sessions := 0
			cause := func() {
				sessions++
				g.via("shop.test", fmt.Sprint(",wait=0,session=", sessions))
			}

			w.background(func(ctx context.Context) {
				eventually.Within(time.Hour).Holds(func() bool {
					clock.Step(time.Second)
					return ctx.Err() != nil
				})
			})

			link.losing.Store(true)
			eventually.True(t, "three failures are counted", func() bool {
				cause()
				return g.Stats().FailedCalls[call] >= 3
			})

			link.losing.Store(false)
			eventually.True(t, "the recovery is logged", func() bool {
				cause()
				return len(lines) >= 2
			})

			if first, second := <-lines, <-lines; !strings.Contains(first, "status 502") ||
				!strings.Contains(second, "succeed again") {
				t.Errorf("the log has %s and %s", first, second)
			}
		})
	}
}
