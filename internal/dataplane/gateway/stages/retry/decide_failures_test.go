package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

func TestFailures_OnlyTriesThatMayHaveReachedTheSiteSpendMaxTries(t *testing.T) {
	checkStories(t, map[string]story{
		"a dead proxy spends none": {
			page, 2, []played{dead, reset}, "retry (proxy), retry (unclear)",
		},
		"nor does an idle connection that was closed": {
			page, 2, []played{stale, reset}, "retry (nobody), retry (unclear)",
		},
		"nor a try that the gateway has cut": {
			page, 2, []played{cut, reset}, "retry (nobody), retry (unclear)",
		},
		"silence on an old connection does": {
			page, 2, []played{silence.reused(), reset}, "retry if free (unclear), last resort (unclear)",
		},
		"a plain GET has no maxTries, and fails three exits": {
			get, 9, times(3, reset),
			"retry if free (suspected), retry if free (suspected), fail upstream_failed (suspected)",
		},
		"a session's resets end with maxTries": {
			boundBy(page, Session), 2, times(2, reset), "retry (nobody), fail connection_terminated (unclear)",
		},
		"errors at a site that works are not forgiven": {
			page, 2, times(2, reached(serverError), reached(chance)), "verdict, retry in 250ms, verdict, replay",
		},
		"nor is a URL that was forbidden before the first page": {
			page, 2, []played{blocked, forbidden, reached(blocked), reached(unknown)}, "... verdict, replay",
		},
		"nor a refusal that no control has explained": {
			page, 2, []played{blocked, unknown, reached(blocked), reached(unknown)}, "... verdict, replay",
		},
	})
}

func TestFailures_ARequestThatTheSiteMayHaveIsRepeatedOnlyIfThatIsSafe(t *testing.T) {
	search := Request{Repeat: IfUnanswered}
	checkStories(t, map[string]story{
		"a plain search with a body": {
			search, 4, []played{reset}, "retry if free (suspected)",
		},
		"not an inspected one whose body is gone": {
			Request{Inspected: true, Repeat: IfUnanswered}, 4, []played{reset},
			"fail connection_terminated (unclear)",
		},
		"a site can imitate a proxy that has no route": {
			post, 4, []played{fault(transport.Unroutable, transport.Sent)}, "fail destination_ip_unroutable (route)",
		},
		"a POST that a full proxy has turned away was not sent": {
			post, 4, []played{fault(transport.Rejected, transport.Connected)}, "retry if free (proxy)",
		},
		"a pinned GET replaces a stale connection": {
			boundBy(get, Pinned), 4, []played{stale}, "retry (nobody)",
		},
		"a GET that was cut before it was sent waits for an exit": {
			get, 4, []played{dead.with(func(e *played) { e.Cut = true })}, "retry (nobody)",
		},
	})
}

func TestFailures_BlameTheProxyOnlyForWhatTheSiteCannotCause(t *testing.T) {
	socks := func(e played) played { return e.with(func(e *played) { e.Fault.SOCKS = true }) }
	checkStories(t, map[string]story{
		"a proxy that accepts no connection in time": {
			page, 4, []played{fault(transport.TimedOut, transport.Dialing)}, "retry (proxy)",
		},
		"a plain GET cannot tell a slow site from a frozen proxy": {
			get, 4, []played{silence}, "retry if free (suspected)",
		},
		"a SOCKS proxy that is dead": {
			get, 4, []played{socks(dead)}, "retry if free (proxy)",
		},
		"a SOCKS proxy passes on the site's reset": {
			get, 4, []played{socks(reset)}, "fail upstream_failed (site)",
		},
		"a session leaves a proxy whose quota is used up": {
			boundBy(page, Session), 4, []played{fault(transport.Rejected, transport.Sent)}, "retry (proxy)",
		},
		"but does not move for a silent page": {
			boundBy(page, Session), 4, []played{silence}, "last resort (unclear)",
		},
	})
}

func TestFailures_ControlsFindOutWhyASiteThatHasWorkedIsUnreachable(t *testing.T) {
	checkStories(t, map[string]story{
		"a POST that the site may have does not wait for them": {
			order, 4, []played{reached(reset.signed())}, "fail connection_terminated (nobody)",
		},
		"nor does a client that has left": {
			page, 4, []played{downSite.left()}, "fail destination_unavailable (nobody)",
		},
		"nor a request with a single try": {
			page, 1, []played{downSite}, "fail destination_unavailable (nobody)",
		},
		"an advert causes none": {
			advert, 4, []played{downSite}, "retry if free (unclear)",
		},
		"nor does a proxy that bills each request": {
			page, 4, []played{downSite.with(func(e *played) { e.PerRequest = true })}, "retry if free (unclear)",
		},
		"nor a pinned request": {
			boundBy(page, Pinned), 4, []played{downSite}, "fail destination_unavailable (unclear)",
		},
	})
}

func TestFailures_ASiteThatHasNeverWorkedGetsTimeToRecover(t *testing.T) {
	checkStories(t, map[string]story{
		"one that resets connections is tried again through the only proxy": {
			page, 4, times(2, reset.signed(), noExit), "retry (unclear), retry, retry in 500ms (unclear), retry",
		},
		"but not beyond the wait": {
			page, 4, []played{deadHost, noExit.after(time.Minute), noExit.after(time.Minute)},
			"retry if free (unclear), retry if free, fail destination_unavailable",
		},
		"nor for a client that has left": {
			page, 4, []played{deadHost, noExit.left()}, "retry if free (unclear), fail destination_unavailable",
		},
		"no pause outlasts the wait": {
			page, 4, []played{deadHost, deadHost.after(time.Minute)},
			"retry if free (unclear), retry if free (unclear)",
		},
		"a higher tier needs no pause": {
			page, 4, times(2, deadHost.dearer()), "retry if free (unclear), retry higher if free (unclear)",
		},
		"an advert holds up no page": {
			advert, 4, times(3, deadHost),
			"retry if free (unclear), retry if free (unclear), fail destination_unavailable (unclear)",
		},
		"a session pauses between resets, which may be a limit": {
			boundBy(page, Session), 4, times(2, reset), "retry (nobody), retry in 500ms (nobody)",
		},
		"but not for a stale connection": {
			boundBy(page, Session), 4, []played{reset, reset, stale}, "... retry in 500ms (nobody), retry (nobody)",
		},
		"nor between the broken bodies of a site that works": {
			boundBy(page, Session), 4, times(2, reached(brokenOff)), "retry (nobody), retry (nobody)",
		},
		"a session tests another exit before it gives up": {
			boundBy(page, Session), 4, fourTimes(deadHost, opened),
			thrice + "retry testing if free (unclear), retry if free",
		},
		"a failed handshake is worth waiting for another exit": {
			page, 4, []played{badHandshake.signed()}, "retry (unclear)",
		},
	})
}

func TestFailures_OnlyAPageOutlastsTheBrokenEntriesOfAList(t *testing.T) {
	impatient := page
	impatient.Deadline = start.Add(5 * time.Second)
	checkStories(t, map[string]story{
		"a tunnel fails after three": {
			tunnel, 4, times(3, listed), "... fail upstream_failed (proxy)",
		},
		"so does an advert": {
			advert, 4, times(3, listed), "... fail upstream_failed (proxy)",
		},
		"and a page at a host that the entries forbid": {
			page, 4, times(3, forbiddenHost.inList()), "... fail upstream_refused (unclear)",
		},
		"and a page that may wait no longer": {
			impatient, 4, times(3, listed.after(10*time.Second)), "... fail upstream_failed (proxy)",
		},
		"a strict session leaves no entry": {
			boundBy(page, StrictSession), 4, fourTimes(listed), thrice + "fail upstream_failed (proxy)",
		},
	})
}

func TestFailures_FurtherExitsAreTriedWithinBounds(t *testing.T) {
	const late = connectTimeouts*dialTimeout - time.Second
	checkStories(t, map[string]story{
		"forged certificates": {
			page, 4, times(maxForged, reached(untrusted)),
			"... retry (certificate), fail tls_certificate_error (certificate)",
		},
		"forged certificates that take long": {
			page, 4, []played{reached(untrusted).after(late)}, "fail tls_certificate_error (certificate)",
		},
		"a session tests a tunnel before it leaves a forger": {
			boundBy(page, Session), 4, []played{reached(untrusted)}, "retry testing (certificate)",
		},
		"dead proxies are no forgers": {
			page, 4, times(3, reached(dead)), "... fail upstream_failed (proxy)",
		},
		"a vendor that takes long to find no exit": {
			tunnel, 4, []played{noID.after(late)}, "fail no_exit (all IDs)",
		},
		"a long list of IPv6 exits for an IPv4 site": {
			tunnel, 4, times(fixedLimits[unroutableExits]+fixedLimits[failedExits], unroutable),
			"... retry (route), fail destination_ip_unroutable (route)",
		},
		"IPv6 exits that take long": {
			tunnel, 4, []played{unroutable.after(late)}, "fail destination_ip_unroutable (route)",
		},
		"a session tests a tunnel before it moves for a route": {
			boundBy(tunnel, Session), 4, []played{unroutable}, "retry testing (route)",
		},
	})
}

func TestFailures_OnlyASilentPageGetsALastResort(t *testing.T) {
	checkStories(t, map[string]story{
		"not a plain GET": {
			get, 4, []played{silence, noExit}, "retry if free (suspected), fail upstream_timeout",
		},
		"nor an advert": {
			advert, 4, []played{silence, noExit}, "retry if free (unclear), fail http_response_timeout",
		},
		"nor a page whose proxy has frozen before it was sent": {
			page, 4, []played{fault(transport.TimedOut, transport.Connected), noExit},
			"retry if free (suspected), fail upstream_timeout",
		},
		"nor one whose response has stopped in its head": {
			page, 4, []played{fault(transport.TimedOut, transport.Answered)}, "fail http_response_timeout (unclear)",
		},
		"nor one whose client has left": {
			page, 4, []played{silence.left()}, "fail http_response_timeout (unclear)",
		},
		"a page that has had its longer try gets the site's refusal": {
			page, 4, []played{silence, blocked, refused, silence, noExit}, "... retry if free (unclear), replay",
		},
	})
}
