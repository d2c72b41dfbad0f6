package retry

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

func TestChance_AFlakyProxyCostsAPageNoTries(t *testing.T) {
	gaveUp := unreachable.with(func(e *played) { e.Fault.Status = 504 }).signed()
	checkStories(t, map[string]story{
		"a refused connection": {
			page, 1, []played{deadHost.flaky()}, "retry (chance)",
		},
		"a socket that the proxy closes": {
			page, 1, []played{closedSocket.flaky()}, "retry (chance)",
		},
		"a vendor's 504 for an exit that has gone offline": {
			page, 1, []played{gaveUp.flaky()}, "retry (chance)",
		},
		"a reset after the request was sent": {
			page, 2, []played{reset.signed().flaky()}, "retry (chance)",
		},
		"a host that the proxy forbids is no chance": {
			page, 1, []played{forbiddenHost.flaky()}, "retry if free (unclear)",
		},
		"nor is a silent site, where second tries have had their turn": {
			page, 4, []played{silence.signed().flaky()}, "retry if free (unclear)",
		},
		"nor a try that a Budget has cut": {
			page, 4, []played{closedSocket.with(func(e *played) { e.Cut = true }).flaky()}, "retry (nobody)",
		},
		"nor a try whose client has left": {
			page, 4, []played{deadHost.flaky().left()}, "fail destination_unavailable (unclear)",
		},
		"a URL that crashes the server gets only half of maxTries for free": {
			page, 4, times(3, reset.signed().flaky()), "retry (chance), retry (chance), retry (unclear)",
		},
		"a POST that the site may have is not sent again": {
			order, 4, []played{reset.signed().flaky()}, "fail connection_terminated (unclear)",
		},
		"nor is a page whose response has begun": {
			page, 4, []played{fault(transport.Closed, transport.Answered).signed().flaky()},
			"fail connection_terminated (unclear)",
		},
		"a dead host ends the free tries": {
			page, 1, times(fixedLimits[randomFailures]+1, deadHost.flaky()),
			"... retry (chance), fail destination_unavailable (unclear)",
		},
	})
}

func TestChance_TheOnlyProxyGetsAnotherConnectionIfThatCanHelp(t *testing.T) {
	checkStories(t, map[string]story{
		"it has closed the socket": {
			tunnel, 4, []played{closedSocket, noExit}, "retry if free (proxy), retry if free",
		},
		"a vendor has refused the port of one exit": {
			tunnel, 4, []played{dead.with(func(e *played) { e.Rotating = true }), noExit},
			"retry if free (proxy), retry if free",
		},
		"a stale connection has had its repeat already": {
			get, 4, []played{stale, noExit}, "retry (nobody), fail no_match",
		},
		"a session's tunnel test needs another exit": {
			boundBy(tunnel, Session), 4, fourTimes(unreachable, unreachable, noExit),
			"... retry testing if free (unclear), fail destination_unavailable",
		},
		"the client has left meanwhile": {
			tunnel, 4, []played{closedSocket, noExit.left()}, "retry if free (proxy), fail upstream_failed",
		},
	})
}
