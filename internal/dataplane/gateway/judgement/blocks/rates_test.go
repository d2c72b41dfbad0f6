package blocks

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

func TestARateIsLearnedOnlyFromEvidence(t *testing.T) {
	outages := func(n int) func(scene, *episode) {
		return func(s scene, _ *episode) {
			s.site.exits["b"] = &exit{served: true}
			s.site.history.outages = n
			s.site.history.outage = period{epoch, at(2)}
		}
	}
	outageAt := func(began, ended float64) func(scene, *episode) {
		return func(s scene, ep *episode) {
			outages(1)(s, ep)
			s.site.history.outage = period{at(began), at(ended)}
		}
	}

	knownLimit := func(recent model.Window, paced func(scene, *episode)) func(scene, *episode) {
		return func(s scene, ep *episode) {
			s.learn(meansLimit, ep.sign)
			s.site.rates.recent = recent
			paced(s, ep)
		}
	}

	exitIsPaced := func(s scene, _ *episode) { s.exit.meter.limitedAt = at(-30) }
	allArePaced := func(s scene, ep *episode) { s.learn(limitsMostExits, ep.sign) }
	together := func(_ scene, ep *episode) { ep.together = true }
	unchanged := func(scene, *episode) {}
	for _, c := range []struct {
		name   string
		sign   site.Sign
		proven int
		change func(scene, *episode)
		want   string
	}{
		{"one rejection may be chance", tooMany, 1, unchanged, "none"},
		{"unless it states an end", tooManyTill, 1, unchanged, "exit"},
		{"but not if its URL never works", tooManyTill, 0, unchanged, "none"},
		{
			"one rejection lowers a known rate", tooMany, 1,
			func(s scene, ep *episode) { s.learn(meansLimit, ep.sign) }, "isolated",
		},
		{"three in a row", forbidden, 3, unchanged, "exit"},
		{"but not with a page between them", forbidden, 3, func(_ scene, ep *episode) { ep.addPage(at(0.5)) }, "none"},
		{
			"a page that was sent with the first does not end the run", forbidden,
			3, func(_ scene, ep *episode) { ep.addPage(epoch) }, "exit",
		},
		{"errors come in clusters", badGateway, 4, unchanged, "none"},
		{"but not in such long ones", badGateway, 5, unchanged, "exit"},
		{
			"frequent ones at one exit", unavailable, 1,
			func(s scene, _ *episode) { s.exit.meter.recent.AddRejections(5) }, "exit",
		},
		{
			"frequent ones at all exits", unavailable, 1,
			func(s scene, ep *episode) { s.site.rates = rates{recent: 0x7f, sign: ep.sign} }, "site",
		},
		{"the exit is still rejected", tooMany, 3, func(_ scene, ep *episode) { ep.reopened = time.Time{} }, "none"},
		{"it was tested too late", tooMany, 3, func(_ scene, ep *episode) { ep.reopened = at(60) }, "none"},
		{"it had never been served", tooMany, 3, func(_ scene, ep *episode) { ep.unserved = true }, "none"},
		{"nor had any other", tooMany, 3, func(s scene, _ *episode) { s.site.history.first = at(1) }, "none"},
		{"one outage may be a restart", unavailable, 3, outages(1), "none"},
		{"a second is a limit", unavailable, 3, outages(2), "site"},
		{"so is one with 429", tooMany, 1, outages(1), "site"},
		{"even if many pages have followed it", tooMany, 3, func(s scene, ep *episode) {
			outages(1)(s, ep)
			s.site.rates.served = 100
		}, "site"},
		{"an outage is measured only once", tooMany, 3, func(s scene, ep *episode) {
			outages(1)(s, ep)
			s.site.rates.run = model.PageRun{Since: at(2), AfterLimit: true}
		}, "none"},
		{
			"no firewall is that strict", site.NoConnection, 3,
			func(_ scene, ep *episode) { ep.accepted.Count = 2 }, "none",
		},
		{"a firewall that limits connections", site.NoConnection, 3, unchanged, "exit"},
		{
			"three that a Site's rule calls a limit",
			site.Sign{Outcome: site.Limited, Name: "slow-down", Temporary: true}, 3, unchanged, "exit",
		},
		{
			"one 503 with its cache's Retry-After",
			site.Sign{Outcome: site.Failed, Name: "503", HasRetryAfter: true}, 1, unchanged, "none",
		},

		{"a limit after a restart", unavailable, 3, outageAt(-50, -40), "exit"},
		{"a limit whose URL is repeated only after a restart", unavailable, 3, outageAt(10, 20), "exit"},
		{"no restart causes 403", forbidden, 3, outages(1), "site"},
		{"a site that has outages at any rate has another", unavailable, 3, func(s scene, ep *episode) {
			outages(2)(s, ep)
			s.learn(meansOutage, ep.sign)
		}, "none"},
		{
			"it limits one exit in between", unavailable, 3,
			func(s scene, ep *episode) { s.learn(meansOutage, ep.sign) }, "exit",
		},
		{"the only exit is closed out", tooMany, 3, func(s scene, ep *episode) {
			outages(1)(s, ep)
			delete(s.site.exits, "b")
		}, "exit"},
		{
			"one exit is limited after all were", tooMany, 3,
			func(s scene, _ *episode) { s.site.rates.run = model.PageRun{Since: at(-10), AfterLimit: true} },
			"exit",
		},

		{"each exit of a large pool is told to wait once", tooMany, 1, together, "site"},
		{"each gets one 503", unavailable, 1, together, "none"},
		{
			"two stray errors", unavailable, 1,
			func(s scene, ep *episode) { s.site.rates = rates{recent: 1, sign: ep.sign} }, "none",
		},
		{
			"one error after many of another kind", unavailable, 1,
			func(s scene, _ *episode) { s.site.rates = rates{recent: 0x7f, sign: tooMany} }, "none",
		},
		{"its URL works only after many pages of other exits", unavailable, 1, func(s scene, ep *episode) {
			s.site.rates = rates{recent: 0x7f, sign: ep.sign, served: 100}
		}, "none"},

		{"a stray rejection of a paced exit", tooMany, 1, knownLimit(0, exitIsPaced), "isolated"},
		{"the third in a short time", tooMany, 1, knownLimit(0b11, exitIsPaced), "exit"},
		{"the same while all exits are paced", tooMany, 1, knownLimit(0b11, allArePaced), "exit"},
		{"the same at an exit without a rate", tooMany, 1, knownLimit(0b11, unchanged), "isolated"},
		{
			"a second URL of one incident works", tooMany, 2,
			knownLimit(0, func(_ scene, ep *episode) { ep.marked = 1 }), "none",
		},
		{
			"the proxy has failed its probes since", unavailable, 3,
			func(s scene, _ *episode) { s.exit.excused = at(1) }, "none",
		},
		{
			"a further URL works after the limit was learned", tooMany, 4,
			func(_ scene, ep *episode) { ep.used = true }, "none",
		},
	} {
		s := newScene(c.sign)
		ep := &episode{
			exit: s.exit, sign: c.sign, began: epoch, last: at(1), reopened: at(2),
			proven: c.proven, inARow: c.proven, accepted: model.PageRun{Count: 30, Since: at(-10)},
		}
		c.change(s, ep)

		got, isComplete := "none", ep.showsSomething()
		switch limit, found := (limitFinder{s.moment}).limitIn(ep); {
		case !isComplete, !found:
		case limit.Isolated:
			got = "isolated"
		case limit.Exits > 0:
			got = "site"
		default:
			got = "exit"
			if limit.Accepted != 30 || limit.Span.Duration() != 10*time.Second {
				t.Errorf("%s: %+v is not what the exit has got", c.name, limit)
			}
		}

		if got != c.want {
			t.Errorf("%s: the limit is %s, want %s", c.name, got, c.want)
		}
	}
}

func TestTheRateOfTheFirstExitToReopenCoversAllOnlyIfMostAreStillLimited(t *testing.T) {
	limited := exitState{phase: paused, rejectionRun: rejectionRun{sign: tooMany, pauses: rejectionsToLimit}}
	unlucky := exitState{phase: paused, rejectionRun: rejectionRun{sign: tooMany, pauses: 1}}
	refused := exitState{phase: paused, rejectionRun: rejectionRun{sign: forbidden, pauses: rejectionsToLimit}}
	healthy := exitState{phase: working}
	for name, c := range map[string]struct {
		others        map[string]exitState
		wantCoversAll bool
	}{
		"most are limited":          {map[string]exitState{"b": limited, "c": limited, "d": healthy}, true},
		"half are limited":          {map[string]exitState{"b": limited, "c": healthy, "d": healthy}, false},
		"the others may be unlucky": {map[string]exitState{"b": unlucky, "c": unlucky, "d": unlucky}, false},
		"the others are refused":    {map[string]exitState{"b": refused, "c": refused, "d": refused}, false},
	} {
		s := newScene(tooMany)
		s.exit.seen = s.now
		for id, state := range c.others {
			state.served = true
			s.site.exits[id] = &exit{exitState: state, seen: s.now}
		}

		ep := &episode{
			exit: s.exit, sign: tooMany, began: epoch, last: at(1), reopened: at(2),
			proven: rejectionsToLimit, inARow: rejectionsToLimit,
		}
		limit, found := limitFinder{s.moment}.limitIn(ep)
		if coversAll := limit.Exit == ""; !found || coversAll != c.wantCoversAll {
			t.Errorf("%s: found a limit: %t, for the exit %q; want it for all: %t",
				name, found, limit.Exit, c.wantCoversAll)
		}
	}
}

func TestPagesThatALimitSavesUpDuringALongPauseDoNotMakeItAnOutage(t *testing.T) {
	type cycle struct {
		closedSeconds float64
		pages         int
	}

	const openSeconds = 4
	for name, c := range map[string]struct {
		first, second cycle
		wantOutage    bool
	}{
		"a bucket that refills while it is closed": {cycle{16, 8}, cycle{6, 4}, false},
		"a site that fails at any rate":            {cycle{6, 8}, cycle{6, 4}, true},
		"a quota whose penalty grows":              {cycle{6, 8}, cycle{30, 8}, false},
	} {
		var h history
		seconds := 0.0
		for _, next := range []cycle{c.first, c.second, {6, 1}} {
			h.suspectedOutage = suspectedOutage{since: at(seconds), paused: unavailable}
			seconds += next.closedSeconds
			for range next.pages {
				h.served("a", at(seconds), at(seconds))
			}
			seconds += openSeconds
		}

		if got := h.cameAtLowerRate(); got != c.wantOutage {
			t.Errorf("%s: it counts as an outage: %t, want %t", name, got, c.wantOutage)
		}
	}
}
