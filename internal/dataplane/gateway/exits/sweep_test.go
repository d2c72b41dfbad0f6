package exits

import (
	"crypto/sha256"
	"testing"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

func TestSweep_ForgetsAProxyThatIsGoneAndWasNotUsedSinceThePreviousOne(t *testing.T) {
	listed := func(id string) gatewayapi.Update {
		return gatewayapi.Update{Proxies: []gatewayapi.Proxy{{Name: "ns/a", ID: id, Available: true}}}
	}
	removed := gatewayapi.Update{Removed: []string{"ns/a"}}
	for name, c := range map[string]struct {
		// first and second come before those sweeps.
		first, second       gatewayapi.Update
		snapshot, usedAgain bool
		forgotten           bool
	}{
		"removed":                {first: removed, forgotten: true},
		"replaced":               {first: listed("other"), forgotten: true},
		"missing in a snapshot":  {snapshot: true, forgotten: true},
		"still there":            {},
		"used just before":       {first: removed, usedAgain: true},
		"removed and back again": {first: removed, second: listed("a")},
	} {
		t.Run(name, func(t *testing.T) {
			m := New(Options{
				Transport: transport.New(transport.Options{}), Pacing: pacing.New(pacing.Options{}),
				Budgets: accounting.NewBudgets(""), Sites: &site.Holder{}, Clock: clock.RealClock{},
			})
			start := listed("a")
			start.Settings = &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: sha256.Sum256(nil)}}}
			m.Apply(&start, true)
			now, exit := time.Now().Add(-time.Second), blocks.Exit{ID: "a", Name: "ns/a", Group: "pool", GroupSize: 10}
			known := m.evidence.Sites.Open(&judgement.Subject{
				Scope: judgement.Scope{Key: blocks.Key{Site: "shop.test"}}, Host: "shop.test", Principal: "team",
			}, now)
			known.Judge(blocks.Rejection{
				Exit: exit, Sent: now,
				Sign: site.Sign{Outcome: site.Limited}, Guesses: 1,
			}, now)

			m.Apply(&c.first, c.snapshot)
			m.Sweep()
			m.Apply(&c.second, false)
			if c.usedAgain {
				known.Observe(blocks.TrialOver{Exit: exit}, time.Now())
			}
			m.Sweep()
			if standing := known.Availability(exit, now); (standing.Access == blocks.Open) != c.forgotten {
				t.Errorf("the paused exit has the standing %v, and should be forgotten: %t", standing, c.forgotten)
			}
		})
	}
}
