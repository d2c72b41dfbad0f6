package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestARefusedEntryOfALongListNeedsNoControlUnlessSomethingElseMayBeTheCause(t *testing.T) {
	entries := list(10)
	used, unused := entries[0], entries[9]
	hears := func(meaning string) func(*story, *fetch) {
		return func(s *story, _ *fetch) { s.knows(status403, meaning) }
	}
	with := func(o option) func(*story, *fetch) { return func(_ *story, f *fetch) { o(f) } }
	for _, c := range []struct {
		name    string
		exit    blocks.Exit
		before  func(s *story, page *fetch)
		movesOn bool
	}{
		{"a banned entry", used, nil, true},
		{"the entry that has served the last page", used, func(s *story, _ *fetch) { s.warmUp(used) }, true},
		{"a member of a pool, which a ban would replace", pool(10)[0], nil, false},
		{"a session", used, with(inSession), false},
		{"a request that is not repeated", used, with(lastTry), false},
		{"old cookies", used, with(withOldCookies), false},
		{"the last try", used, with(noGuess), false},
		{"the fourth entry for one request", unused, func(_ *story, page *fetch) {
			for _, e := range entries[6:9] {
				page.meet(status403, e)
			}
		}, false},
		{
			"a URL that a working entry has refused", used,
			func(_ *story, page *fetch) { page.meet(status403, entries[1]) }, false,
		},
		{"a site with forbidden pages", used, hears(factBadURLs), false},
		{"an entry that has never worked there", unused, hears(factBadURLs), true},
		{"a site that refuses by chance", unused, hears(factChance), false},
		{"a site whose refusals have ended", unused, hears(factEnds), false},
		{"no entry has been served lately", used, func(s *story, _ *fetch) { s.wait(time.Minute) }, false},
		{"the entry is paused", used, func(s *story, _ *fetch) {
			s.meet(status429, used)
			s.wait(time.Second)
		}, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(used, entries[1])
			page := s.request("")
			if c.before != nil {
				c.before(s, page)
			}
			page.meet(status403, c.exit)
			wantEqual(s, "moves on without a control", len(s.controls) == 0, c.movesOn)
		})
	}

	tell(t, "the one try of a further entry of a blocked list is judged at once", func(s *story) {
		s.reply(status403, through(entries...))
		s.warmUp(entries[:3]...)
		s.warmUp(exitA)
		s.wantVerdict(s.get(unused, ""), blocks.ExitRefused)
	}, controlPath("/health"))

	tell(t, "a stated end is checked", func(s *story) {
		s.warmUp(used, entries[1])
		wantControlFor(s, retryAfter(status403, time.Second), used, "/page/2?_")
	})
}

func TestAnEntryRestsTwiceBeforeItsRefusalGetsAControl(t *testing.T) {
	s, entries := newStory(t), list(10)
	s.warmUp(entries[0], entries[1])
	s.reply(status403, through(entries[0]))
	for _, rest := range []time.Duration{time.Minute, 4 * time.Minute} {
		page := s.request("")
		page.try(entries[0])
		wantEqual(s, "rests while the request is retried", s.standing(entries[0]).Rests, true)
		page.try(entries[1])
		if rest == time.Minute { // a last resort must not shorten the rest
			s.get(entries[0], "")
		}

		s.wait(rest - time.Second)
		wantEqual(s, "rests until the end", s.standing(entries[0]).Rests, true)
		s.wait(time.Second)
		wantEqual(s, "rests afterwards", s.standing(entries[0]).Rests, false)
		s.warmUp(entries[1])
	}

	s.wantControls()
	s.wantVerdict(s.get(entries[0], ""), blocks.Paused)
}

func TestAConfirmedRefusalBeginsARestOnlyIfNothingReplacesOrSoonNeedsTheExit(t *testing.T) {
	entries := list(3)
	for _, c := range []struct {
		name     string
		exit     blocks.Exit
		response site.Summary
		facts    []string
		options  []option
		rests    bool
	}{
		{"an entry of a short list", entries[0], status403, nil, nil, true},
		{"a member of a pool", exitA, status403, nil, nil, false},
		{"a limit", entries[0], status429, nil, nil, false},
		{"a stated end", entries[0], retryAfter(status403, time.Second), nil, nil, false},
		{"such refusals have ended before", entries[0], status403, []string{factEnds}, nil, false},
		{"the same for an entry that has never worked", entries[2], status403, []string{factEnds}, nil, true},
		{"a refusal without a control", entries[0], status403, nil, []option{bestEffort}, false},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA, entries[0], entries[1])
			s.knows(c.response, c.facts...)
			s.reply(c.response, through(c.exit))
			s.get(c.exit, "", append(c.options, noGuess)...)
			s.warmUp(entries[1])
			wantEqual(s, "rests", s.standing(c.exit).Rests, c.rests)
		})
	}
}

func TestARestIsReportedAsABanOnlyIfAnotherExitIsServed(t *testing.T) {
	entries := list(3)
	for name, c := range map[string]struct {
		lastServed blocks.Exit
		reported   bool
	}{"another entry": {entries[1], true}, "only the refused entry": {entries[0], false}} {
		tell(t, name, func(s *story) {
			s.warmUp(entries[0], c.lastServed)
			s.reply(status403)
			s.get(entries[0], "")
			wantEqual(s, "reported", s.finding(gatewayapi.Bans) != nil, c.reported)
		})
	}
}
