package retry

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// stated marks e as coming from a Site that states its maxTries, after so many rejections that no
// exit has been shown to have caused.
func (e played) stated(unexplained int) played {
	return e.with(func(e *played) {
		e.statesMaxTries = true
		e.Unexplained = unexplained
	})
}

func TestDecide_AStatedMaxTriesBinds(t *testing.T) {
	var (
		rejected = limited(0)
		paused   = judged(blocks.Paused)
		broken   = played{Kind: BrokenOff, Fault: transport.Fault{Progress: transport.Sent}}
		reset    = fault(transport.Closed, transport.Sent).with(func(e *played) { e.Sign = site.Reset })
		idle     = fault(transport.Closed, transport.Sent).with(func(e *played) { e.Fault.Reused = true })
		byChance = reset.with(func(e *played) { e.Ordinary = true })
		ofFlaky  = func(e played) played { return e.with(func(e *played) { e.Flaky = true }) }
	)

	for name, c := range map[string]struct {
		events []played
		want   string
	}{
		"a pause on suspicion excuses nothing": {
			[]played{rejected.stated(0), paused.stated(1), rejected.stated(1), paused.stated(2)},
			"verdict, retry, verdict, replay",
		},
		"an exit that is shown to be the cause does": {
			[]played{rejected.stated(0), paused.stated(1), rejected.stated(1), paused.stated(1)},
			"verdict, retry, verdict, retry",
		},
		"failures and rejections count together": {
			[]played{reset.stated(0), rejected.stated(0), paused.stated(1)}, "retry (unclear), verdict, replay",
		},
		"an idle connection that was closed does not count": {
			[]played{idle.stated(0), rejected.stated(0), paused.stated(1)}, "retry (nobody), verdict, retry",
		},
		"it does at a site that limits by closing connections": {
			[]played{idle.signed().stated(0), idle.signed().stated(0)}, "retry (nobody), fail upstream_failed (nobody)",
		},
		"a try that the gateway has cut was at the site": {
			[]played{cut.reused().stated(0), cut.reused().stated(0)}, "retry (nobody), fail upstream_failed (nobody)",
		},
		"a proxy that is full is not the site": {
			times(2, fault(transport.Rejected, transport.Sent).stated(0)), "retry (proxy), retry (proxy)",
		},
		"a reset by chance counts": {
			[]played{byChance.stated(0), byChance.stated(0)}, "retry (chance), fail connection_terminated (chance)",
		},
		"unless the proxy has shown itself to be flaky": {
			times(2, ofFlaky(byChance).stated(0)), "retry (chance), retry (chance)",
		},
		"a flaky proxy does not excuse every failure": {
			[]played{ofFlaky(reset).stated(0), rejected.stated(0), paused.stated(1)},
			"retry (unclear), verdict, replay",
		},
		"the last try takes the place of the last resort": {
			[]played{rejected.large().stated(0), paused.stated(1), rejected.large().stated(1)}, "verdict, retry, relay",
		},
		"also after a broken body": {
			[]played{broken.stated(0), rejected.stated(0)}, "retry (unclear), relay",
		},
	} {
		if got := play(page, 2, c.events); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
