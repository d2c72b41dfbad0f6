//go:build linux

package cli

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestAttention_DeadEntriesNeedItOnlyIfTheyCostPagesOrMoney(t *testing.T) {
	for name, c := range map[string]struct {
		dead int
		// edit changes the dead proxies. It can be nil.
		edit func(*fleet.Proxy)
		code int
	}{
		"two of twelve":    {dead: 2},
		"half of the list": {dead: 6, code: 1},
		"a rented VM":      {dead: 1, code: 1, edit: func(p *fleet.Proxy) { p.Source, p.Mode = "", v1alpha1.ModeManaged }},
	} {
		t.Run(name, func(t *testing.T) {
			isolate(t)
			var proxies *fleet.Store
			serveAPI(t, clocktesting.NewFakeClock(time.Now()), func(o *server.Options) { proxies = o.Fleet })
			for i := range 12 {
				name, health := fmt.Sprint("p", i), fleet.Healthy
				p := &fleet.Proxy{
					Key: types.NamespacedName{Namespace: "default", Name: name}, UID: name, Source: "list",
					Mode: v1alpha1.ModeExternal, HasNoStatus: true, Provisioned: true,
					Endpoint: fleet.Endpoint{Scheme: "http", Host: name + ".example", Port: 80},
				}
				if i < c.dead {
					health = fleet.Unhealthy
				}
				if i < c.dead && c.edit != nil {
					c.edit(p)
				}
				proxies.Apply(p)
				proxies.SetVerdict(p.Key, fleet.Verdict{Subject: p.Subject(), Health: health, Message: "refused"})
			}

			runSteps(t, nil, []step{{"status --check", c.code, `unhealthy; .* has failed like this: refused`}})
		})
	}
}

func TestAttention_ReportedBansOfMostExitsNeedIt(t *testing.T) {
	isolate(t)
	serveReport(t, gatewayapi.Report{Usage: []gatewayapi.Usage{
		{Proxy: "default/t", Principal: "default", Target: "www.shop.example", Connections: 1},
	}}, func(o *server.Options) { o.Usage = usage.New(o.Clock) })
	api, err := client.New(client.Options{BaseURL: os.Getenv("EGRESS_API"), Token: os.Getenv("DISCOVERY_TOKEN")})
	if err != nil {
		t.Fatal(err)
	}

	report := func(result client.Result, proxies ...string) {
		for _, name := range proxies {
			r := client.Report{Result: result, Target: "shop.example"}
			if err := api.ReportProxy(t.Context(), "default", name, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	report(client.ResultBanned, "p", "q")
	report(client.ResultRateLimited, "r")
	runSteps(t, nil, []step{{"status --check", 0, ``}})

	report(client.ResultBanned, "s")
	runSteps(t, nil, []step{{"status --check", 1, `attention:\n  www.shop.example blocks 3 of 5 exits;`}})
}

func TestAttention_ASiteThatRefusesMostExitsNeedsIt(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r := newRunRig(t, nil)
	var list strings.Builder
	for i := range 10 {
		fmt.Fprintln(&list, exitWith(t, func(w http.ResponseWriter, r *http.Request) {
			if i < 6 && r.Host == "shop.test" {
				w.WriteHeader(http.StatusForbidden)
			}
		}))
	}

	// The crawl goes on until the gateway has met the refused exits, and has reported them.
	const crawl = `for i in $(seq 200); do
		curl -sS -H 'Connection: close' "http://shop.test/$i/[1-10]"
		out=$(epx status --check) || break
	done; echo "$out"`
	out, err := r.epx(t.Context(), "run", "--proxies", writeFile(t, r.dir, "list.txt", list.String()),
		"--probe-url=http://probe.test/", "--inspect", "--", "sh", "-c", crawl).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "Needs attention:\n  shop.test blocks ") {
		t.Errorf("epx has ended with %v:\n%s", err, out)
	}
}
