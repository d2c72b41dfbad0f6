package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestSuspendedVerdict_AppliesBeforeAProbeOnlyIfItIsRecentAndAboutTheSameSubject(t *testing.T) {
	missing := func(p *fleet.Proxy) { p.CredentialsMissing = true }
	for _, tc := range []struct {
		name      string
		meanwhile func(*rig)
		returned  func(*fleet.Proxy)
		want      fleet.Withheld
	}{
		{"the same credentials", func(r *rig) { r.pass(20 * time.Second) }, guarded, fleet.WithheldNot},
		{"too late", func(r *rig) { r.pass(31 * time.Second) }, guarded, fleet.WithheldUnprobed},
		{
			"other credentials", func(*rig) {},
			func(p *fleet.Proxy) { guarded(p); p.Credentials.Revision = "r2" }, fleet.WithheldUnprobed,
		},
		{"another instance", func(*rig) {}, func(p *fleet.Proxy) { guarded(p); p.Attempt = 2 }, fleet.WithheldUnprobed},
		{"the instance was gone", func(r *rig) { r.gone(true); r.gone(false) }, guarded, fleet.WithheldUnprobed},
	} {
		t.Run(tc.name, func(t *testing.T) {
			underTest(t, nil, func(r *rig) {
				r.store.Apply(proxy("a", guarded))
				r.start()
				r.end(r.take(), good(time.Millisecond))
				r.store.Apply(proxy("a", missing))
				synctest.Wait()
				tc.meanwhile(r)
				r.store.Apply(proxy("a", tc.returned))
				synctest.Wait()
				r.withheld("before the probe has ended", tc.want)
				r.end(r.take(), good(time.Millisecond))
				r.withheld("after the probe", fleet.WithheldNot)
			})
		})
	}
}
