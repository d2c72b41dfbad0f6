package retry

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

func TestSessionTier_ANewSessionPaysMoreOnlyIfItsNetworkMayBeBlocked(t *testing.T) {
	session := boundBy(page, Session)
	movedUp := times(2, blocked, newSession(unknown))
	checkStories(t, map[string]story{
		"a stated end is a limit": {
			session, 2, times(2, blockedForNow, newSession(unknown)), "... verdict, replay",
		},
		"a server error is no block": {
			session, 2, times(2, serverError, newSession(unknown)), "... verdict, replay",
		},
		"many sites refuse robots.txt to everybody": {
			boundBy(robots, Session), 2, times(2, blocked, newSession(unknown)), "... verdict, replay",
		},
		"the group may still work": {
			session, 2, times(2, blocked, newSession(unknown).with(func(e *played) { e.Unpromising = false })),
			"... verdict, replay",
		},
		"a banned exit of the higher tier does not bring it back": {
			session, 2, slices.Concat(movedUp, []played{blocked.inTier1(), refused.inTier1()}), "... verdict, retry",
		},
		"a client that has left gets no try to bring it back": {
			session, 2, slices.Concat(movedUp, []played{blocked.inTier1(), unknown.inTier1().left()}),
			"... verdict, replay",
		},
		"nor is a request sent again whose response has begun": {
			session, 2,
			slices.Concat(movedUp, []played{fault(transport.Garbled, transport.Answered).inTier1()}),
			"... fail http_protocol_error (site)",
		},
		"a broad crawl asks for a verdict before it moves up": {
			session, 4, []played{brief(newSession(blocked))}, "verdict",
		},
		"and keeps asking": {
			session, 4, []played{brief(newSession(blocked)), brief(unknown), brief(blocked)},
			"verdict, retry in 250ms, verdict",
		},
	})
}
