package blocks_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// news returns what the gateway has to tell the others.
func (s *story) news() (r gatewayapi.Report) {
	s.table.ReportToPeers(&r, false, s.now)
	return r
}

// toldFacts returns the meanings in the news.
func (s *story) toldFacts() (meanings []string) {
	for _, rejecting := range s.news().Rejecting {
		for _, f := range rejecting.Facts {
			meanings = append(meanings, f.Meaning)
		}
	}
	slices.Sort(meanings)
	return meanings
}

// hear passes on what another gateway has just seen at e.
func (s *story) hear(kind gatewayapi.ExitEventKind, e blocks.Exit, principal string) {
	s.observe(blocks.SharedEvent{ID: e.ID, Kind: kind, At: s.now, Group: e.Group, Principal: principal})
}

// othersPause is that of another gateway, which has found e rejected for ten seconds.
func (s *story) othersPause(e blocks.Exit, sign site.Sign) blocks.SharedPause {
	return blocks.SharedPause{
		ID: e.ID, Until: s.now.Add(2 * time.Second), Principal: "team",
		RejectedFor: 10 * time.Second, Sign: sign,
	}
}

func TestPeers_AreToldOfPagesForFiveMinutesAfterARejection(t *testing.T) {
	s, exits, id := newStory(t), pool(2), vendorIDs(1)[0]
	want := func(when string, sites, events int) {
		t.Helper()
		if news := s.news(); len(news.Rejecting) != sites || len(news.ExitEvents) != events {
			t.Errorf("%s, the news are %+v and %+v", when, news.Rejecting, news.ExitEvents)
		}
	}

	s.reply(status502, times(1))
	s.get(exits[0], "")
	want("after a rejection", 1, 1)
	s.wait(time.Minute)
	want("a minute later", 0, 0)
	s.warmUp(exits[1], id) // no other gateway has that ID
	want("after two pages", 0, 1)
	s.wait(5 * time.Minute)
	want("after five minutes", 0, 0)
	s.warmUp(exits[1])
	want("after a further page", 0, 0)
}

func TestPeers_AreToldTheNewFactsThatApplyToThem(t *testing.T) {
	a := pool(1)[0]
	worksWithARetry := func(response site.Summary) func(*story) {
		return func(s *story) {
			s.reply(response, times(1))
			s.request("").untilServed(a)
		}
	}

	forbidsURL := func(s *story) {
		s.reply(status403, under("/admin"))
		s.request("/admin").failThrough(a, a)
	}

	lacksText := status403
	lacksText.Lacks = 1
	type steps []func(*story)
	for name, c := range map[string]struct {
		steps steps
		want  []string
	}{
		"a refusal by chance": {steps{worksWithARetry(status403)}, []string{"chance"}},
		"three seconds later": {
			steps{worksWithARetry(status403), func(s *story) { s.wait(3 * time.Second) }},
			nil,
		},
		"a gateway without peers": {
			steps{func(s *story) { s.table.SetPeers(false) }, worksWithARetry(status403)},
			nil,
		},
		"a text that only this one knows": {steps{worksWithARetry(lacksText)}, nil},
		"a forbidden URL":                 {steps{forbidsURL}, []string{"bad_url"}},
		"the report is now for another principal": {
			steps{forbidsURL, func(s *story) { s.get(a, "", byPrincipal("other")) }},
			nil,
		},
		"the user has ordered to forget it": {steps{forbidsURL, func(s *story) {
			s.observe(blocks.Unban{Exits: map[string]bool{a.ID: true}})
		}}, nil},
		"a stated end proves true after ten minutes": {steps{func(s *story) {
			s.reply(retryAfter(status429, 10*time.Minute), times(1))
			s.get(a, "")
			s.wait(10 * time.Minute)
			s.warmUp(a)
			s.news() // a fact is in more than one report, so that every gateway gets it
		}}, []string{"chance", "limit", "limits_most_exits", "true_ends"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a)
			for _, step := range c.steps {
				step(s)
			}
			if got := s.toldFacts(); !slices.Equal(got, c.want) {
				t.Errorf("the facts are %q, want %q", got, c.want)
			}
		})
	}
}

func TestPeers_GetNoMoreThanTheOperatorAccepts(t *testing.T) {
	s, exits := newStory(t), list(10)
	s.warmUp(exits[0])
	for rule := range gatewayapi.MaxSiteFacts + 1 {
		s.reply(site.Summary{Outcome: site.Failed, Name: fmt.Sprint("rule-", rule)}, times(1))
		s.request("").untilServed(exits[0])
	}
	if got := len(s.toldFacts()); got != gatewayapi.MaxSiteFacts {
		t.Errorf("the report has %d facts", got)
	}

	toldToWait := retryAfter(status429, time.Minute)
	for n := range gatewayapi.MaxRejectingSites + 1 {
		host := fmt.Sprint("shop-", n)
		limiting := s.table.Open(blocks.Key{Site: host}, host, "team", s.now)
		for _, e := range exits {
			limiting.Judge(blocks.Rejection{
				Request: request(e, s.now), Sign: toldToWait.Sign, RetryAfter: time.Minute, Guesses: 2,
			}, s.now)
		}
	}
	if sites, pauses := len(s.news().Rejecting), len(s.report().Pauses); sites != gatewayapi.MaxRejectingSites ||
		pauses != gatewayapi.MaxPauses {
		t.Errorf("the report has %d sites and %d pauses", sites, pauses)
	}
}

func TestPeers_GetOneReportAtOnceWhenASiteBeginsToRejectThem(t *testing.T) {
	for hasPeers, want := range map[bool]int{true: 1, false: 0} {
		s := newStory(t)
		for range 3 {
			s.table.SetPeers(hasPeers)
			s.observe(blocks.SharedFacts{Principal: "team"})
		}
		wantEffects[blocks.TellPeers](s, want)
	}
}

func TestPeers_ABanByAnotherGatewayCountsIfTheExitIsHeldBackHereToo(t *testing.T) {
	exits := pool(4)
	banned, next := exits[0], exits[1]
	for name, c := range map[string]struct {
		hasWorked bool
		options   []option
		// controlFails leaves the exit in use.
		controlFails bool
		bans         int
	}{
		"it is paused without a control":    {hasWorked: true, options: []option{bestEffort}, bans: 1},
		"it is quarantined after a control": {bans: 1},
		"it has had one doubtful refusal":   {hasWorked: true, controlFails: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(next)
			if c.hasWorked {
				s.warmUp(banned)
			}
			s.reply(status403)
			if c.controlFails {
				s.reply(proxyFails, toControls, through(banned))
			}

			s.get(banned, "", c.options...)
			s.hear(gatewayapi.ExitBanned, banned, "team")
			s.get(next, "")
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestPeers_OnlyEventsOfTheSameCrawlPutOffABan(t *testing.T) {
	exits := pool(2)
	a, b := exits[0], exits[1]
	for name, c := range map[string]struct {
		kind      gatewayapi.ExitEventKind
		principal string
		bans      int
	}{
		"another gateway has given the exit no rest": {gatewayapi.ExitRejected, "team", 0},
		"another principal has":                      {gatewayapi.ExitRejected, "other", 1},
		"another gateway has asked for a trial":      {gatewayapi.ExitTried, "team", 0},
		"it has done so for another principal":       {gatewayapi.ExitTried, "other", 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a, b)
			s.reply(status403, through(a))
			s.crawlFor(12*time.Second, a, b)
			s.hear(c.kind, a, c.principal)
			s.crawlFor(8*time.Second, a, b)
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestPeers_ATrialElsewhereHoldsBackNoExitThatWorksHere(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.hear(gatewayapi.ExitTried, a, "team")
	s.wantAccess(a, blocks.Open)
}

func TestPeers_APageThatHasOvertakenTheFirstRejectionPutsOffNoBan(t *testing.T) {
	s, exits := newStory(t), pool(2)
	s.warmUp(exits...)
	s.reply(status403, through(exits[0]))
	began := s.now
	s.crawlFor(800*time.Millisecond, exits...)
	s.hear(gatewayapi.ExitServed, exits[0], "other")
	s.crawlFor(2*time.Second, exits...)
	if f := s.wantFinding(gatewayapi.Testing); f.For.Duration() != s.now.Sub(began) {
		t.Errorf("the exit counts as refused for %v of %v", f.For.Duration(), s.now.Sub(began))
	}
}

func TestPeers_LeaveAnExitAloneOnlyIfItsURLsCannotBeTheCause(t *testing.T) {
	a := pool(1)[0]
	for name, c := range map[string]struct {
		response site.Summary
		// controls has what they get, in turn. The last is repeated.
		controls []site.Summary
		want     int
	}{
		"a control confirms a 429":              {status429, []site.Summary{status429}, 1},
		"no control can explain a 429":          {status429, []site.Summary{proxyFails}, 0},
		"that 429 states an end":                {retryAfter(status429, 5*time.Second), []site.Summary{proxyFails}, 1},
		"only the first control confirms a 429": {status429, []site.Summary{status429, proxyFails}, 0},
		"only the first control confirms a 503": {status503, []site.Summary{status503, proxyFails}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, controlPath("/control"))
			s.warmUp(a)
			s.reply(c.response)
			f := s.request("", func(f *fetch) { f.OldCookies = true }) // each try gets a control
			for try := range 2 {
				s.reply(c.controls[min(try, len(c.controls)-1)], toControls)
				s.awaitAccess(a)
				f.try(a)
			}

			if got := s.report().Pauses; len(got) != c.want {
				t.Errorf("the shared pauses are %+v, want %d", got, c.want)
			}
		})
	}
}

// A shop tells two gateways to wait at the same exit. If each kept asking the other to leave it
// alone, neither would test it.
func TestPeers_AreNotToldOfAPauseWhileOneOfThemTestsTheExit(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	want := func(when string, pauses int) {
		t.Helper()
		if got := s.report().Pauses; len(got) != pauses {
			t.Errorf("%s, the shared pauses are %+v, want %d", when, got, pauses)
		}
	}

	s.warmUp(a)
	toldToWait := retryAfter(status429, 5*time.Second)
	s.reply(toldToWait)
	for range 2 {
		s.awaitAccess(a)
		s.get(a, "")
	}

	want("after two rejections", 1)
	s.observe(s.othersPause(a, toldToWait.Sign))
	want("while another gateway tests the exit", 0)
}

func TestPeers_APauseElsewhereBindsOnlyItsPrincipal(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	want := func(when string, team, other blocks.Access) {
		t.Helper()
		if got := s.standing(a); got.For("team").Access != team || got.For("other").Access != other {
			t.Errorf("%s, the standing is %+v", when, got)
		}
	}
	pause := s.othersPause(a, site.Sign{})
	s.observe(pause)
	want("during the pause", blocks.AwaitsTest, blocks.Open)
	pause.Refused = true
	s.observe(pause)
	want("once it is a lasting refusal", blocks.Excluded, blocks.Open)
	s.wait(3 * time.Second)
	want("after the pause", blocks.Open, blocks.Open)

	s.reply(retryAfter(status429, time.Minute))
	s.get(a, "")
	want("during a pause of this gateway", blocks.AwaitsTest, blocks.AwaitsTest)
	s.observe(s.othersPause(a, status429.Sign))
	want("during a pause of both", blocks.AwaitsTest, blocks.AwaitsTest)
}

func TestPeers_AGatewayGoesOnWithTheTestsOfAnotherInTheSameCrawl(t *testing.T) {
	a := pool(4)[0]
	for name, c := range map[string]struct {
		// before can change the pause of the other gateway.
		before func(s *story, p *blocks.SharedPause)
		// want is the standing after that pause.
		want blocks.Availability
	}{
		"the same crawl": {func(*story, *blocks.SharedPause) {}, blocks.Availability{Test: true}},
		"another principal": {
			func(_ *story, p *blocks.SharedPause) { p.Principal = "other" }, blocks.Availability{},
		},
		"the pause states no sign": {
			func(_ *story, p *blocks.SharedPause) { p.Sign = site.Sign{} }, blocks.Availability{},
		},
		"the exit has worked here since": {
			func(s *story, _ *blocks.SharedPause) { s.warmUp(a) }, blocks.Availability{},
		},
		"it is banned here": {func(s *story, _ *blocks.SharedPause) {
			s.reply(captcha)
			s.get(a, "")
		}, blocks.Availability{Access: blocks.Excluded, Unreliable: true, OnlyRejected: true}},
		"its long pause here ends with the other's": {func(s *story, _ *blocks.SharedPause) {
			s.reply(retryAfter(status429, time.Minute))
			s.get(a, "")
		}, blocks.Availability{Test: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a)
			s.wait(20 * time.Second)
			pause := s.othersPause(a, status429.Sign)
			c.before(s, &pause)
			s.observe(pause)
			s.wait(3 * time.Second)
			s.wantStanding("after the pause", a, c.want)
		})
	}
}

func TestPeers_TheirPausesShowAnOutageOnlyForExitsThatHaveWorkedForThisCrawl(t *testing.T) {
	exits := pool(2)
	for name, c := range map[string]struct {
		paused    blocks.Exit
		principal string
		want      bool
	}{
		"an exit that has worked":   {exits[0], "team", true},
		"one that has never worked": {exits[1], "team", false},
		"another principal":         {exits[0], "other", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(exits[0])
			s.wait(20 * time.Second)
			s.reply(status502)
			s.get(exits[0], "")
			pause := s.othersPause(c.paused, status502.Sign)
			pause.Principal = c.principal
			s.observe(pause)
			if isDown := !s.site.Overview().DownSince.IsZero(); isDown != c.want {
				t.Errorf("the site counts as down: %t", isDown)
			}
		})
	}
}

func TestPeers_APageEndsAJoinedPauseOnceTheOtherGatewayHasEndedIt(t *testing.T) {
	a := pool(1)[0]
	for name, c := range map[string]struct {
		isJoined, hasEnded bool
		// age is that of the page, which is always older than the last news of the rejections.
		age      time.Duration
		wantTest bool
	}{
		"the other gateway's test was served":  {isJoined: true, hasEnded: true, age: time.Second},
		"the pause still lasts":                {isJoined: true, age: time.Second, wantTest: true},
		"the page is older than the pause":     {isJoined: true, hasEnded: true, age: 15 * time.Second, wantTest: true},
		"this gateway has been rejected since": {age: time.Millisecond, wantTest: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a)
			s.wait(20 * time.Second)
			pause := s.othersPause(a, status429.Sign)
			if c.isJoined {
				s.observe(pause)
			} else {
				s.reply(status429)
				s.get(a, "")
			}

			if c.hasEnded {
				pause.Until = s.now
				s.observe(pause)
			}

			s.observe(blocks.SharedEvent{
				ID: a.ID, Kind: gatewayapi.ExitServed, At: s.now.Add(-c.age), Group: a.Group, Principal: "team",
			})
			s.wait(3 * time.Second)
			s.wantStanding("three seconds later", a, blocks.Availability{Test: c.wantTest})
		})
	}
}

func TestPeers_TheirPagesShowThatTheSiteCanBeReached(t *testing.T) {
	s := newStory(t)
	s.hear(gatewayapi.ExitServed, pool(1)[0], "other")
	if !s.site.Overview().Reached {
		t.Error("the site counts as never reached")
	}
}
