package retry

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

func TestSameExit_IsKeptThroughAFailedConnection(t *testing.T) {
	busy := fault(transport.Rejected, transport.Sent).with(func(e *played) { e.Fault.Busy = true })
	checkStories(t, map[string]story{
		"by a login": {
			boundBy(page, Login), 4, []played{dead}, "retry (chance)",
		},
		"by a plain GET, which an HTTP proxy gets before it connects": {
			boundBy(get, Session), 4, []played{reset}, "retry (chance)",
		},
		"also if the proxy says over an old connection that it is busy": {
			boundBy(get, Session), 4, []played{busy.reused()}, "retry (chance)",
		},
		"but not by a plain POST": {
			boundBy(post, Session), 4, []played{reset}, "fail upstream_failed (suspected)",
		},
		"only twice in a broad crawl, whose hosts are often dead": {
			boundBy(page, Session), 4, times(3, brief(deadHost)),
			"retry (chance), retry (chance), retry testing if free (unclear)",
		},
		"for another site's host, if the proxy closes the socket": {
			boundBy(tunnel, Session), 4, times(3, closedSocket.outside()),
			"retry (chance), retry (chance), fail upstream_failed (proxy)",
		},
		"but not if the proxy refuses the credentials": {
			boundBy(tunnel, Session), 4, []played{fault(transport.Rejected, transport.Connected).outside()},
			"retry if free (proxy)",
		},
	})
}
