package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// justReached says that the destination has recently responded through the group of the try.
func (e played) justReached() played { return e.with(func(e *played) { e.JustReached = true }) }

func TestProxyOutage_HoldsARequestThatStopsAtItsProxies(t *testing.T) {
	down, offAllowList := dead.justReached(), forbiddenHost.justReached()
	portal := offAllowList.with(func(e *played) { e.Fault.Status = 302 })
	vanished := fault(transport.TimedOut, transport.Dialing).justReached()
	cutWhileDialing := down.with(func(e *played) { e.Cut, e.LostProxy = true, true })
	cutWhileSilent := cutWhileDialing.with(func(e *played) { e.Fault.Progress = transport.Sent })

	checkStories(t, map[string]story{
		"the request does not wait for a proxy that may be dead": {
			page, 4, []played{down, noExit, normal}, "retry if free (proxy), retry in 250ms, relay",
		},
		"each round has three tries": {
			page, 4, times(6, down), "retry if free (proxy), retry if free (proxy), retry in 250ms (proxy), " +
				"retry if free (proxy), retry if free (proxy), retry in 500ms (proxy)",
		},
		"the pauses stop growing": {
			page, 4, times(9, down, noExit), "... retry in 2s",
		},
		"a list is awaited before its first page": {
			page, 4, []played{listed, noExit}, "retry if free (proxy), retry in 250ms",
		},
		"a refused tunnel": {
			page, 4, []played{offAllowList, noExit}, "retry if free (unclear), retry in 250ms",
		},
		"a captive portal": {
			page, 4, []played{portal, noExit}, "retry if free (unclear), retry in 250ms",
		},
		"a POST that was not sent": {
			order, 4, []played{offAllowList, noExit}, "retry if free (unclear), retry in 250ms",
		},
		"a Site that allows one try": {
			page, 1, []played{down, noExit}, "retry if free (proxy), retry in 250ms",
		},
		"tries that take long": {
			page, 4, []played{vanished.after(46 * time.Second)}, "retry in 250ms (proxy)",
		},
		"tries that are cut as probes fail one proxy after the other": {
			page, 4, times(3, cutWhileDialing), "... retry in 250ms (nobody)",
		},
		"tries that stay silent on idle connections while their proxies are down": {
			page, 4, times(3, cutWhileSilent), "... retry in 250ms (nobody)",
		},
		"a session whose test of another exit fails too": {
			boundBy(page, Session), 4, []played{offAllowList, forbiddenHost, noExit}, "... retry in 250ms",
		},
		"an earlier rejection is not replayed": {
			page, 4, []played{blocked, refused, down, noExit}, "... retry in 250ms",
		},
	})
}

func TestProxyOutage_LeavesOtherFailuresToTheirRules(t *testing.T) {
	down, offAllowList := dead.justReached(), forbiddenHost.justReached()
	rejectedAfterSending := fault(transport.Rejected, transport.Sent).justReached()

	checkStories(t, map[string]story{
		"the wait is over": {
			page, 4, []played{down, noExit.after(time.Minute)}, "... fail upstream_failed",
		},
		"the new round has waited for an exit in vain": {
			page, 4, []played{down, noExit, noExit}, "... fail upstream_failed",
		},
		"the client has left": {
			page, 4, []played{down, noExit.left()}, "... fail upstream_failed",
		},
		"a Budget is spent": {
			page, 4, []played{down, noMoney}, "... fail budget_exhausted",
		},
		"a destination that the proxies have always forbidden": {
			page, 4, times(3, forbiddenHost), "... fail upstream_refused (unclear)",
		},
		"a try gets past its proxy": {
			page, 4, []played{down, noExit, untrusted.justReached(), noExit}, "... fail tls_certificate_error",
		},
		"the site is down as well": {
			page, 2, []played{down, deadHost.justReached(), deadHost.justReached()},
			"... fail destination_unavailable (unclear)",
		},
		"a POST that the site may have": {
			order, 4, []played{down, rejectedAfterSending}, "... fail upstream_refused (suspected)",
		},
		"a tunnel": {
			tunnel, 4, []played{down, noExit}, "... fail upstream_failed",
		},
		"a resource of another site": {
			advert, 4, []played{offAllowList, noExit}, "... fail upstream_refused",
		},
		"a pinned request": {
			boundBy(page, Pinned), 4, []played{down}, "fail upstream_failed (proxy)",
		},
		"a strict session": {
			boundBy(page, StrictSession), 4, []played{offAllowList}, "fail upstream_refused (unclear)",
		},
	})
}

func TestProxyOutage_EachRoundBeginsInTheTierFromBeforeTheOutage(t *testing.T) {
	down := dead.justReached().dearer()
	turns := playTurns(page, 4, []played{down, down, dead.inTier1()})

	during, after := turns[1].state.need.Tiers.Floor, turns[2].state.need.Tiers.Floor
	if during != 1 || after != 0 {
		t.Errorf("the lowest tier is %d at the end of a round and %d in the next, want 1 and 0", during, after)
	}
}

// The first try is silent on an open connection until probes fail its proxy.
func TestProxyOutage_ReadmitsAProxyThatHasFailedOnlyASecondTry(t *testing.T) {
	s := playTurns(page, 4, []played{stale})[0].state
	s.addDead([]*exits.Try{{}})

	s, _ = Decide(s, cut.after(0).Event)
	if s.need.Wait != exits.NoWait {
		t.Error("the request waits for the proxies that it has not tried")
	}

	s, next := Decide(s, noExit.after(0).Event)
	if need := s.need; next.Step != Retry || need.Wait != exits.WaitForAny || len(need.Exclusions.Failed) > 0 {
		t.Errorf("got the step %v with %+v, want a retry that waits for any proxy", next.Step, need)
	}
}

func TestProxyOutage_ReadmitsNoVendorThatHasRefusedTheRequest(t *testing.T) {
	turns := playTurns(page, 4, []played{vendor(proxyspec.RequestRefused), dead.justReached(), noExit})

	if excluded := turns[2].state.need.Exclusions.Failed; len(excluded) != 1 || excluded[0].Until != exits.RequestEnds {
		t.Errorf("the next round excludes %+v, want only the vendor", excluded)
	}
}

func TestProxyOutage_BlamesNobodyForTheViaProxy(t *testing.T) {
	viaDown := fault(transport.ViaFailed, transport.Dialing)

	checkStories(t, map[string]story{
		"a first request waits":    {page, 1, times(2, viaDown), "retry in 250ms (nobody), retry in 500ms (nobody)"},
		"a session keeps its exit": {boundBy(page, Session), 4, times(5, viaDown), "... retry in 2s (nobody)"},
		"the wait is over": {
			page, 4, []played{viaDown, viaDown.after(time.Minute)}, "... fail upstream_failed (nobody)",
		},
		"a strict session fails": {boundBy(page, StrictSession), 4, []played{viaDown}, "fail upstream_failed (nobody)"},
	})
}

func TestProxyOutage_BlamesNobodyForALackOfOpenFiles(t *testing.T) {
	noFile := fault(transport.OutOfFiles, transport.Dialing)

	checkStories(t, map[string]story{
		"a request waits":  {page, 1, times(2, noFile), "retry in 250ms (nobody), retry in 500ms (nobody)"},
		"the wait is over": {page, 4, []played{noFile, noFile.after(time.Minute)}, "... fail overloaded (nobody)"},
	})
}
