package embedded

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// countryProber is a scriptedProber whose pages name the endpoint's host as the country.
type countryProber struct{ scriptedProber }

func (p countryProber) Probe(ctx context.Context, t health.Target) health.Result {
	r := p.scriptedProber.Probe(ctx, t)
	if r.OK {
		r.Country = t.Endpoint.Host
	}
	return r
}

func TestAwaitProxies_WaitsForTheFirstProbesBeforeItJudgesACountry(t *testing.T) {
	for name, c := range map[string]struct {
		// exits has the country and the port of each proxy.
		exits     []v1alpha1.Endpoint
		working   int
		unchecked int
		err       string
	}{
		"the only match is slow": {
			exits: []v1alpha1.Endpoint{{Host: "nl", Port: 10}, {Host: "de", Port: 8000}}, working: 1,
		},
		"one match is quicker": {
			exits: []v1alpha1.Endpoint{{Host: "de", Port: 10}, {Host: "de", Port: 900}}, working: 2,
		},
		"one country is still unknown": {
			exits: []v1alpha1.Endpoint{{Host: "de", Port: 10}, {Host: "nl", Port: 8000}}, working: 1, unchecked: 1,
		},
		"none matches": {
			exits: []v1alpha1.Endpoint{{Host: "nl", Port: 10}, {Host: "fr", Port: 8000}, {Host: "de", Port: 1}},
			err:   "countries are fr, nl",
		},
		"none works": {exits: []v1alpha1.Endpoint{{Host: "de", Port: 2}}, err: "wrong password"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := &Instance{probes: newProbeLog(countryProber{})}
				var err error
				if in.engine, err = engine.New(engine.Options{
					Fleet: fleet.NewStore(), Clock: clock.RealClock{},
					Health: health.Options{Prober: in.probes},
				}); err != nil {
					t.Fatal(err)
				}
				var proxies []*v1alpha1.Proxy
				for i := range c.exits {
					p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
						Mode: v1alpha1.ModeExternal, Endpoint: &c.exits[i],
						HealthCheck: &v1alpha1.HealthCheck{ObserveExit: true},
					}}
					p.Name = string(rune('a' + i))
					proxies = append(proxies, p)
				}
				engine.NewLoader(in.engine, nil).SetProxies(fromList, proxies, nil)
				defer in.run(t.Context(), in.engine.Health.Start)()

				german := map[string]string{"country": "de"}
				err = in.AwaitProxies(t.Context(), german)
				if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
					t.Errorf("it returned %v, want %q", err, c.err)
				}
				if _, working, unchecked := in.CountProxies(german); working != c.working || unchecked != c.unchecked {
					t.Errorf("it returned with %d working and %d unchecked proxies, want %d and %d",
						working, unchecked, c.working, c.unchecked)
				}
			})
		})
	}
}
