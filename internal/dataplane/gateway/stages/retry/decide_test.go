package retry

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestDecide(t *testing.T) {
	checkStories(t, map[string]story{
		"a tunnel that opens": {tunnel, 4, []played{opened}, "relay"},
		"no exit":             {tunnel, 4, []played{noExit}, "fail no_match"},
		"three dead proxies": {
			tunnel, 4, []played{dead, dead, dead},
			"retry if free (proxy), retry if free (proxy), fail upstream_failed (proxy)",
		},
		"a failure outranks a shortage": {
			tunnel, 4, []played{dead, noExit}, "retry if free (proxy), fail upstream_failed",
		},
		"a Budget outranks a failure": {
			get, 4, []played{cut, noMoney}, "retry if free (nobody), fail budget_exhausted",
		},
		"no time for another try": {
			tunnel, 4, []played{dead.after(26 * time.Second)}, "fail upstream_failed (proxy)",
		},
		"the client has left": {
			tunnel, 4, []played{dead.left()}, "fail upstream_failed (proxy)",
		},
		"two failures move up": {
			tunnel, 4, []played{unreachable.dearer(), unreachable.dearer()},
			"retry if free (unclear), retry higher if free (unclear)",
		},
		"a pinned request": {
			boundBy(tunnel, Pinned), 4, []played{dead}, "fail upstream_failed (proxy)",
		},
		"a strict session": {
			boundBy(tunnel, StrictSession), 4, fourTimes(dead), thrice + "fail upstream_failed (proxy)",
		},
		"a session repeats a refused connection": {
			boundBy(tunnel, Session), 4, []played{unreachable, dead, opened},
			"retry (chance), retry (chance), relay",
		},
		"but not a forbidden one": {
			boundBy(tunnel, Session), 4, []played{forbiddenHost}, "retry testing if free (unclear)",
		},
		"nor one that has taken long": {
			boundBy(tunnel, Session), 4, []played{unreachable, unreachable.after(16 * time.Second)},
			"retry (chance), retry testing if free (unclear)",
		},
		"a session leaves a dead proxy": {
			boundBy(tunnel, Session), 4, fourTimes(dead, opened), thrice + "retry if free (proxy), relay",
		},
		"a session moves after a tunnel test": {
			boundBy(tunnel, Session), 4, fourTimes(unreachable, opened, opened),
			thrice + "retry testing if free (unclear), retry if free, relay",
		},
		"a tunnel test fails too": {
			boundBy(tunnel, Session), 4, fourTimes(unreachable, dead, noExit),
			thrice + "retry testing if free (unclear), retry testing if free (proxy), fail destination_unavailable",
		},
		"another site moves no session": {
			boundBy(tunnel, Session), 4, slices.Repeat([]played{unreachable.outside()}, 3),
			"retry (chance), retry (chance), fail destination_unavailable (unclear)",
		},
		"unless the proxy is dead": {
			boundBy(tunnel, Session), 4, slices.Repeat([]played{dead.outside()}, 3),
			"retry (chance), retry (chance), retry if free (proxy)",
		},
		"a plain session tests a refused tunnel too": {
			boundBy(get, Session), 4, []played{forbiddenHost}, "retry testing if free (unclear)",
		},
		"a refused link returns once": {
			page, 4, []played{blocked, forbidden.mayReturn().dearer(), blocked, forbidden.mayReturn()},
			"verdict, retry returning if free, verdict, replay",
		},
		"but not if its exit is the cause": {page, 4, []played{blocked, held.mayReturn()}, "verdict, retry"},
		"five IDs without an exit": {
			boundBy(tunnel, StrictSession), 4, []played{noID, noID, noID, noID, noID},
			"retry (ID), retry (ID), retry (ID), retry (ID), fail no_exit (all IDs)",
		},
		"a site that the vendor prohibits": {
			tunnel, 4, []played{vendor(proxyspec.SiteProhibited)}, "retry if free (prohibition)",
		},

		"a GET without a response":     {get, 4, []played{reset, normal}, "retry if free (suspected), relay"},
		"a POST without a response":    {post, 4, []played{reset}, "fail upstream_failed (suspected)"},
		"a POST that was not sent":     {post, 4, []played{dead}, "retry if free (proxy)"},
		"a POST on a stale connection": {post, 4, []played{stale}, "fail upstream_failed (nobody)"},
		"a GET on a stale connection":  {boundBy(get, StrictSession), 4, []played{stale}, "retry (nobody)"},
		"three cuts": {
			get, 4, []played{cut, cut, cut},
			"retry if free (nobody), retry if free (nobody), fail upstream_failed (nobody)",
		},
		"a 402 that may be the site's": {
			get, 4, []played{fault(transport.Rejected, transport.Answered)},
			"fail upstream_refused (suspected)",
		},
		"a proxy at its limit": {
			get, 4, []played{fault(transport.Rejected, transport.Sent)}, "retry if free (proxy)",
		},
		"a garbled response": {
			get, 4, []played{fault(transport.Garbled, transport.Sent)}, "fail http_protocol_error (site)",
		},
		"a body that the client garbles": {
			post, 4, []played{fault(transport.BadRequestBody, transport.Sent)},
			"fail http_request_error (nobody)",
		},

		"a page waits for a living proxy": {page, 4, []played{dead}, "retry (proxy)"},
		"resets spend maxTries": {
			page, 2, []played{reset, reset}, "retry (unclear), fail connection_terminated (unclear)",
		},
		"a session tries its exit again": {boundBy(page, Session), 4, []played{reset}, "retry (nobody)"},
		"a certificate that is not valid": {
			page, 4, slices.Repeat([]played{untrusted.dearer()}, 3),
			"retry if free (certificate), retry if free (certificate), fail tls_certificate_error (certificate)",
		},
		"at a site that has worked": {
			page, 4, slices.Repeat([]played{reached(untrusted)}, 3),
			"retry (certificate), retry (certificate), retry (certificate)",
		},
		"ordinary failures stay in their tier": {
			order, 1, slices.Repeat([]played{ordinary.dearer()}, 3),
			"retry (chance), retry (chance), retry (chance)",
		},
		"the only proxy is tried again": {
			tunnel, 4, []played{unreachable, noExit, opened}, "retry if free (unclear), retry if free, relay",
		},
		"a slow page gets a last resort": {
			page, 4, []played{silence, noExit, silence},
			"retry if free (unclear), last resort, retry if free (unclear)",
		},
		"a page that always breaks off": {
			page, 2, []played{brokenOff, brokenOff, normal}, "retry (unclear), last resort (unclear), relay",
		},
		"refused exits cost no tries": {
			page, 2, []played{blocked, refused, blocked, refused, blocked, refused},
			"verdict, retry, verdict, retry, verdict, retry",
		},
		"but they do after the wait": {
			page, 2, []played{blocked, refused.after(time.Hour), blocked, refused.after(time.Hour)},
			"verdict, retry, verdict, replay",
		},
		"a forbidden URL gets two tries": {
			page, 4, []played{blocked, forbidden, blocked, forbidden},
			"verdict, retry if free, verdict, replay",
		},
		"also in a session": {
			boundBy(page, Session), 4, []played{blocked, forbidden, blocked, forbidden},
			"verdict, retry in 250ms, verdict, replay",
		},
		"and one in a higher tier": {page, 9, []played{
			blocked, forbidden.dearer(), blocked, forbidden.dearer(), blocked,
			unknown.with(func(e *played) { e.Tier = 1 }),
		}, "verdict, retry if free, verdict, retry higher if free, verdict, replay"},
		"no verdict in time": {
			page, 4, []played{blocked, judged(blocks.Undecided)}, "verdict, replay",
		},
		"a block that was too large": {
			page, 4, []played{blocked.large(), unknown, noExit, blocked},
			"verdict, retry in 250ms if free, last resort, relay",
		},
		"a block outranks later failures": {
			page, 4, []played{blocked, refused, dead, noExit}, "verdict, retry, retry (proxy), replay",
		},
		"a response resets the failures": {
			page, 4, []played{dead, dead, blocked, refused, dead, dead},
			"retry (proxy), retry (proxy), verdict, retry, retry (proxy), retry (proxy)",
		},
		"blocks and resets share maxTries": {
			page, 3, []played{blocked, unknown, reset, blocked, unknown},
			"verdict, retry in 250ms if free, retry in 500ms (unclear), verdict, replay",
		},
		"a site that rejects many URLs may limit": {
			page, 4,
			slices.Repeat([]played{blocked, reached(unknown).dearer().with(func(e *played) { e.ExtraTries = 1 })}, 3),
			"verdict, retry in 250ms if free, verdict, retry in 500ms if free, verdict, retry higher if free",
		},
		"server errors get growing pauses": {
			page, 3, []played{serverError, chance, serverError, chance, serverError, chance},
			"verdict, retry in 250ms, verdict, retry in 500ms, verdict, replay",
		},
		"and do not move up": {
			page, 2, []played{serverError, chance.dearer()}, "verdict, retry in 250ms",
		},
		"a crowded site gives three more": {
			page, 2, slices.Repeat([]played{serverError, crowded}, 5),
			"verdict, retry in 250ms, verdict, retry in 500ms, verdict, retry in 1s, verdict, retry in 2s, verdict, replay",
		},
		"a paused exit costs no try": {
			page, 2, slices.Repeat([]played{serverError, held}, 4),
			"verdict, retry, verdict, retry, verdict, retry, verdict, retry",
		},
		"a failed POST": {order, 4, []played{serverError}, "relay"},
		"a dead host": {
			page, 3, []played{deadHost, noExit, deadHost, deadHost},
			"retry if free (unclear), retry if free, retry in 500ms if free (unclear), fail destination_unavailable (unclear)",
		},
		"a site that has worked is checked": {
			page, 4, []played{downSite, held, noExit}, "verdict (nobody), retry, fail destination_unavailable",
		},
		"and a POST that was not sent waits": {order, 4, []played{downSite, held}, "verdict (nobody), retry"},
		"a blocked POST":                     {order, 4, []played{blocked}, "relay"},
		"a blocked strict session":           {boundBy(page, StrictSession), 4, []played{blocked}, "relay"},
		"maxTries 1":                         {page, 1, []played{short}, "relay"},
		"a limited POST":                     {order, 4, []played{short}, "relay"},
		"the pauses grow although the end does not": {
			page, 4, slices.Repeat([]played{short, held}, 5),
			"verdict, retry, verdict, retry, verdict, retry, verdict, retry in 2s, verdict, retry in 4s",
		},
		"a long list does not use up the tries": {
			page, 4, slices.Repeat([]played{limited(0), held}, 9),
			strings.Repeat("verdict, retry, ", 8) + "verdict, retry in 250ms",
		},
		"a URL that is always limited": {
			page, 4, []played{short, guessed, short, guessed.strikes(1), short, chance.strikes(3)},
			"verdict, retry, verdict, retry in 250ms, verdict, replay",
		},
		"waits for its own end": {
			page, 4, []played{limited(5 * time.Second), chance}, "verdict, retry in 5s",
		},
		"unless that is beyond the wait": {
			page, 4, []played{limited(time.Hour), chance.dearer()}, "verdict, replay",
		},
		"a strict session waits for a limit": {
			boundBy(page, StrictSession), 4, []played{short, held}, "verdict, retry",
		},
		"untried exits get a try beyond maxTries": {
			page, 2, slices.Repeat([]played{blocked, untried}, 22),
			strings.Repeat("verdict, retry if free, ", 20) + "verdict, retry in 250ms, verdict, replay",
		},
		"but not for an error that is never a ban": {
			page, 2, []played{serverError, untried, serverError, untried},
			"verdict, retry in 250ms, verdict, replay",
		},
		"nor after a move up from exits that work": {
			page, 2,
			[]played{blocked, reached(unknown).dearer(), blocked, untried.with(func(e *played) { e.Tier = 1 })},
			"verdict, retry higher if free, verdict, replay",
		},
		"a new session tries a higher tier once": {
			boundBy(page, Session), 2,
			slices.Repeat([]played{blocked, newSession(unknown).with(func(e *played) { e.Tier = 1 })}, 4),
			"verdict, retry in 250ms, verdict, retry higher if free, verdict, retry lower if free, verdict, replay",
		},
		"and returns after a failure there": {
			boundBy(page, Session), 2,
			[]played{
				blocked, newSession(unknown), blocked, newSession(unknown),
				forbiddenHost.with(func(e *played) { e.Tier = 1 }), noExit,
			},
			"verdict, retry in 250ms, verdict, retry higher if free, retry testing if free (unclear), retry lower if free",
		},
		"but not for a URL that is forbidden": {
			boundBy(page, Session), 2, []played{blocked, newSession(unknown), blocked, newSession(forbidden)},
			"verdict, retry in 250ms, verdict, replay",
		},
		"a brief effort relays the last refusal": {
			page, 4, slices.Repeat([]played{brief(blocked)}, 4),
			"first page, retry if free, retry if free, retry if free, relay",
		},
		"sooner if other URLs have failed too": {
			page, 4, slices.Repeat([]played{brief(blocked).with(func(e *played) { e.HostRejections = 3 })}, 2),
			"first page, retry if free, relay",
		},
		"or takes it to a higher tier": {
			page, 4, slices.Repeat([]played{brief(blocked).dearer()}, 4),
			"first page, retry if free, retry if free, retry if free, retry higher if free",
		},
		"it does not pay for a server error": {
			page, 4, slices.Repeat([]played{brief(serverError).dearer()}, 2),
			"first page, retry if free, relay",
		},
		"nor pause for a dead host": {
			page, 4, slices.Repeat([]played{brief(deadHost)}, 3),
			"first page, retry if free (unclear), retry if free (unclear), fail destination_unavailable (unclear)",
		},
		"nor wait twice for a silent one": {
			page, 4, []played{brief(silence)}, "fail http_response_timeout (unclear)",
		},
		"nor repeat a POST": {
			order, 4, []played{brief(reset)}, "fail connection_terminated (unclear)",
		},
		"a host that was given up gets one try": {
			page, 4, []played{single(dead), single(blocked).dearer()}, "retry (proxy), relay",
		},
		"early failures are forgiven": {
			page, 2, []played{reset, reached(serverError), reached(chance)},
			"retry (unclear), verdict, retry in 250ms",
		},
	})
}
