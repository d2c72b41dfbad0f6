package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

func TestDeadLink_AClosedSocketIsHowSomeProxiesReportADeadHost(t *testing.T) {
	deadLink := closedSocket.with(func(e *played) { e.ServesOthers = true })
	checkStories(t, map[string]story{
		"the proxy serves other hosts": {
			page, 2, times(2, deadLink), "retry if free (unclear), fail destination_unavailable (unclear)",
		},
		"that is also enough for a tunnel": {
			tunnel, 2, []played{deadLink}, "retry if free (unclear)",
		},
		"a tunnel cannot wait for a probe, so it otherwise blames the proxy": {
			tunnel, 2, []played{closedSocket}, "retry if free (proxy)",
		},
		"a host that has worked is not dead": {
			page, 2, []played{reached(deadLink)}, "retry (proxy)",
		},
		"nor is one that has served a vendor's sessions": {
			page, 2, []played{deadLink.with(func(e *played) { e.GroupHasWorked = true })}, "retry (proxy)",
		},
		"an idle connection that was closed says nothing about the host": {
			page, 2, []played{deadLink.reused()}, "retry (nobody)",
		},
		"nor does a proxy that refuses the credentials": {
			page, 2, []played{deadLink.with(func(e *played) { e.Fault.Cause = transport.Rejected })}, "retry (proxy)",
		},
		"a proxy's 504 stays a timeout": {
			page, 4, []played{unreachable.with(func(e *played) { e.Fault.Status = 504 }).signed(), noExit},
			"retry if free (unclear), fail connection_timeout",
		},
	})
}

func TestDeadLink_ARequestOutlastsTheProbesOfAListThatItsVendorRenews(t *testing.T) {
	checkStories(t, map[string]story{
		"it goes on until the probes are over": {
			page, 1, []played{closedSocket, closedSocket.after(3 * time.Second), closedSocket.after(4 * time.Second)},
			"retry in 250ms (unclear), retry in 500ms (unclear), fail destination_unavailable (unclear)",
		},
		"the probes begin with the first closed socket": {
			page, 1, []played{dead, closedSocket.after(10 * time.Second)}, "retry (proxy), retry in 250ms (unclear)",
		},
		"a request with tries left takes the next proxy at once": {
			page, 4, []played{closedSocket}, "retry if free (unclear)",
		},
		"a proxy that reports the dead host ends the wait": {
			page, 1, []played{closedSocket, deadHost},
			"retry in 250ms (unclear), fail destination_unavailable (unclear)",
		},
		"so does the lack of a working proxy": {
			page, 1, []played{closedSocket, noExit}, "retry in 250ms (unclear), fail destination_unavailable",
		},
		"a host that was given up is not worth it": {
			page, 1, []played{single(closedSocket)}, "fail destination_unavailable (unclear)",
		},
		"nor is an advert": {
			advert, 4, times(3, closedSocket), "... fail destination_unavailable (unclear)",
		},
		"a pinned request is sent once": {
			boundBy(page, Pinned), 1, []played{closedSocket}, "fail destination_unavailable (unclear)",
		},
		"the client has left": {
			page, 4, []played{closedSocket, noExit.left()}, "retry if free (unclear), fail destination_unavailable",
		},
		"the request may wait no longer": {
			page, 1, []played{closedSocket.after(time.Minute)}, "fail destination_unavailable (unclear)",
		},
	})
}

func TestDeadLink_AProxysUnmarked503GetsNoPatienceOfALimit(t *testing.T) {
	errorPage := played{
		Kind: Rejected, Sign: site.Sign{Outcome: site.Failed, Name: "503"}, MayBeErrorPage: true,
	}
	checkStories(t, map[string]story{
		"the tries end with maxTries": {
			page, 2, []played{errorPage, held, errorPage, held.after(firstPageTime)}, "verdict, retry, verdict, replay",
		},
		"a site that limits with 503 gets time for its first page": {
			page, 2, []played{errorPage, held, errorPage, held}, "... verdict, retry",
		},
		"and all patience once it has served one": {
			page, 2, []played{errorPage, held, errorPage, reached(held).after(firstPageTime)}, "... verdict, retry",
		},
		"a higher tier gets its chance first": {
			page, 2, []played{errorPage, held, errorPage, held.dearer().after(firstPageTime)}, "... verdict, retry",
		},
		"a site that bans with 503 lets the request go on": {
			page, 2, []played{errorPage, held, errorPage, refused.after(firstPageTime)}, "... verdict, retry",
		},
		"so does one that may accept only a few addresses": {
			page, 2, []played{errorPage, held, errorPage, untried.after(firstPageTime)}, "... verdict, retry if free",
		},
	})
}
