package retry

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestRejections_AStrictSessionWaitsOnlyForWhatCanPass(t *testing.T) {
	strict := boundBy(page, StrictSession)
	checkStories(t, map[string]story{
		"a server error": {
			strict, 4, []played{serverError, chance}, "verdict, retry in 250ms",
		},
		"a 403 that states its end": {
			strict, 4, []played{blockedForNow, held}, "verdict, retry",
		},
		"unless that turns out to be a ban": {
			strict, 4, []played{blockedForNow, refused}, "verdict, replay",
		},
		"a limit that has put its exit in cooldown": {
			strict, 4, []played{short, refused}, "verdict, retry",
		},
	})
}

func TestRejections_FreeTriesAreSpacedAndBounded(t *testing.T) {
	guest := held.with(func(e *played) { e.Guest = true })
	checkStories(t, map[string]story{
		"a long list that is banned throughout": {
			page, 2, times(fixedLimits[unroutableExits]+2, blocked, refused), "... verdict, retry, verdict, replay",
		},
		"a platform's host that rejects everybody": {
			page, 4, times(2, limited(0), guest), "verdict, retry, verdict, retry in 1s",
		},
		"a paused exit is pause enough": {
			page, 4, []played{limited(0), held.strikes(1)}, "verdict, retry",
		},
	})
}

func TestRejections_TheLastTryOutlastsAQuotaPerSecond(t *testing.T) {
	checkStories(t, map[string]story{
		"the earlier tries follow sooner": {
			page, 3, times(2, limited(0), chance), "verdict, retry in 250ms, verdict, retry in 1.25s",
		},
		"a short wait still allows the last try": {
			page, 2, []played{limited(0), chance.after(59 * time.Second)}, "verdict, retry in 250ms",
		},
		"a guess may precede the last try too": {
			page, 3, []played{limited(0), chance, limited(0), guessed}, "... verdict, retry in 1.25s",
		},
		"not while many tries are left": {
			page, 9, []played{limited(0), chance, limited(0), guessed}, "... verdict, retry",
		},
		"nor if the exit has been the only suspect": {
			page, 2, []played{limited(0), guessed}, "verdict, retry",
		},
		"nor if the exit is paused, so that the request takes another": {
			page, 3, []played{limited(0), chance, limited(0), held}, "... verdict, retry",
		},
		"a server error is no quota": {
			page, 3, []played{serverError, chance, serverError, guessed}, "... verdict, retry",
		},
	})
}

func TestRejections_Random403sPayForAHigherTierOnlyWithTheLastTry(t *testing.T) {
	checkStories(t, map[string]story{
		"a site may refuse a network now and then": {
			page, 3, times(2, blocked, chance.dearer()), "verdict, retry in 250ms, verdict, retry in 500ms higher",
		},
		"a stated end means a limit": {
			page, 2, []played{blockedForNow, chance.dearer()}, "verdict, retry in 250ms",
		},
		"so do many refused URLs that work": {
			page, 2, times(2, blocked, chance.dearer().excused(1)), "verdict, retry in 250ms, verdict, retry in 500ms",
		},
	})
}

func TestRejections_AnUnexplained403GetsPatienceOnlyIfItLooksLikeALimit(t *testing.T) {
	busy := reached(unknown).excused(1)
	query := Request{Inspected: true, Repeat: Always, HasBody: true}
	checkStories(t, map[string]story{
		"a site that works refuses many good URLs": {
			page, 2, times(3, blocked, busy), "... verdict, retry in 500ms if free, verdict, replay",
		},
		"a site that has never worked shows no limit": {
			page, 2, times(2, blocked, unknown.excused(1)), "... verdict, replay",
		},
		"nor does a group that seems to be blocked": {
			page, 2, times(2, blocked, busy.unpromising()), "... verdict, replay",
		},
		"a query's body may be what the firewall refuses": {
			query, 2, times(2, blocked, busy), "... verdict, replay",
		},
		"a forbidden URL stays forbidden at a busy site": {
			page, 2, []played{blocked, busy, blocked, reached(forbidden).excused(1)}, "... verdict, replay",
		},
		"a stated end keeps the request in its tier": {
			page, 4, times(2, blockedForNow, unknown.dearer()),
			"verdict, retry in 250ms if free, verdict, retry in 500ms if free",
		},
		"but earns no further tries where a higher tier is at hand": {
			page, 2, []played{blockedForNow, unknown.dearer().excused(1)}, "verdict, retry higher if free",
		},
		"unless the group works": {
			page, 2, times(2, blockedForNow, busy.dearer()),
			"verdict, retry in 250ms if free, verdict, retry higher if free",
		},
		"any other refusal moves up after two tries": {
			page, 9, times(2, blocked, reached(unknown).dearer()),
			"verdict, retry if free, verdict, retry higher if free",
		},
		"and after one if the group seems to be blocked": {
			page, 9, []played{blocked, unknown.dearer().unpromising()}, "verdict, retry higher if free",
		},
	})
}

func TestRejections_AForbiddenURLCostsFewTries(t *testing.T) {
	checkStories(t, map[string]story{
		"one in a higher tier": {
			page, 9, []played{blocked, forbidden.dearer().unpromising(), blocked, unknown.inTier1()},
			"verdict, retry higher if free, verdict, replay",
		},
		"none through an exit that lacks the login": {
			boundBy(page, Login), 4, []played{blocked, forbidden}, "verdict, replay",
		},
		"a login goes on while the cause is unknown": {
			boundBy(page, Login), 4, []played{blocked, unknown}, "verdict, retry in 250ms if free",
		},
		"a response that breaks off in its head is not hidden by an earlier refusal": {
			page, 4, []played{blocked, forbidden, fault(transport.Garbled, transport.Answered)},
			"... fail http_protocol_error (site)",
		},
	})
}

func TestRejections_AskForTheEvidenceThatTheRequestIsWorth(t *testing.T) {
	const noEvidence, spares, needsControl, needsProof = "no evidence", "spares controls", "needs a control", "needs proof"
	image := Request{Inspected: true, Repeat: Always, Decoration: true}
	for name, s := range map[string]story{
		"a page with tries left":                 {page, 4, []played{limited(time.Hour)}, spares},
		"its last try":                           {page, 2, []played{blocked, unknown, blocked}, needsControl},
		"a POST, which waits for no verdict":     {order, 2, []played{blocked.stated(1)}, spares},
		"a page whose stated tries depend on it": {page, 2, []played{blocked.stated(1)}, needsProof},
		"an image that can outwait a limit":      {image, 4, []played{short}, spares},
		"an image that cannot":                   {image, 4, []played{limited(time.Hour)}, needsControl},
		"an advert's 403 bans nothing":           {advert, 4, []played{blocked}, noEvidence},
		"its 429 is heeded":                      {advert, 4, []played{limited(0)}, spares},
		"so is its 403 with a stated end":        {advert, 4, []played{blockedForNow}, spares},
		"a last resort may use a banned exit": {
			page, 4, []played{blocked.large(), judged(blocks.Undecided), blocked}, noEvidence,
		},
	} {
		turns, got := playTurns(s.request, s.maxTries, s.events), spares
		switch suspect := turns[len(turns)-1].action.Suspect; {
		case suspect == nil:
			got = noEvidence
		case suspect.NeedsProof:
			got = needsProof
		case suspect.Guesses == 0:
			got = needsControl
		}

		if got != s.want {
			t.Errorf("%s: got %q, want %q", name, got, s.want)
		}
	}
}
