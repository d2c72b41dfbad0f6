package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func (s *story) wantStanding(when string, e blocks.Exit, want blocks.Availability) {
	s.t.Helper()
	got := s.standing(e)
	got.Until = time.Time{}
	if got != want {
		s.t.Errorf("%s, %s has the standing %+v, want %+v", when, e.ID, got, want)
	}
}

func TestStanding_RanksAnExitByWhatItHasBeenServed(t *testing.T) {
	s, exits := newStory(t), pool(3)
	a, b, c := exits[0], exits[1], exits[2]
	s.wantStanding("at first", a, blocks.Availability{Untried: true})

	s.reply(status429, through(b))
	s.get(b, "")
	s.wantStanding("before any page", b, blocks.Availability{Access: blocks.AwaitsTest, OnlyRejected: true})

	s.warmUp(a)
	s.wantStanding("after its page", a, blocks.Availability{})
	s.wantStanding("after a page of another", b, blocks.Availability{
		Access: blocks.AwaitsTest, OnlyRejected: true, Unreliable: true, Unusable: true,
	})
	s.wantStanding("after a page of another", c, blocks.Availability{Untried: true, Unreliable: true})

	s.reply(status429, through(a))
	s.failTests(1, a)
	s.wantStanding("in its first pause", a, blocks.Availability{Access: blocks.AwaitsTest})
	s.awaitAccess(a)
	s.wantStanding("after that pause", a, blocks.Availability{Test: true})
	s.failTests(2, a)
	s.wantStanding("in its third pause", a, blocks.Availability{Access: blocks.AwaitsTest, Unreliable: true})

	if !s.site.HasServed(a.ID) || s.site.HasServed(b.ID) {
		t.Errorf("the site has served %s: %t, and %s: %t", a.ID, s.site.HasServed(a.ID), b.ID, s.site.HasServed(b.ID))
	}
}

func TestStanding_RequestsWaitForAControlUnlessItProbablyWorks(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(status403, under("/admin"))
	s.holdsControls = true
	f := s.request("/admin/1")
	f.try(a)
	s.advanceTo(s.now.Add(time.Second))
	s.wantAccess(a, blocks.AwaitsControl)
	s.sendControls()
	f.giveBack()

	// The site is now known to forbid URLs, and a refused control would come as soon as the refusal
	// did.
	s.get(a, "/admin/2")
	s.wantAccess(a, blocks.AwaitsControl)
	s.advanceTo(s.now.Add(time.Second))
	s.wantAccess(a, blocks.Open)
}

func TestStanding_NoRequestTestsAnExitWhoseControlIsDue(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(status403)
	s.get(a, "")
	s.advanceTo(s.now.Add(time.Second))
	s.wantAccess(a, blocks.AwaitsTest)
}

func TestStanding_ABannedExitReturnsOnlyAfterItsCooldown(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	s.isIdle = true
	s.warmUp(a)
	slowPage := s.sendMany(1, a)
	end := s.replyUntil(captcha)
	s.get(a, "")
	wantEffects[blocks.Ban](s, 1)
	end()
	slowPage()
	if s.site.HasServed(a.ID) {
		t.Error("a page from before the ban counts for the exit")
	}

	s.wantAccess(a, blocks.Excluded)
	s.wait(storyCooldown)
	s.wantAccess(a, blocks.Open)
	s.warmUp(a)
	s.wantStanding("after its next page", a, blocks.Availability{})
}

func TestStanding_ABannedExitReturnsEarlyIfItsControlWorks(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	s.warmUp(a)
	s.reply(captcha, s.during(time.Second))
	s.get(a, "")
	s.wait(20 * time.Second)
	wantEffects[blocks.Lift](s, 1)
	s.wantStanding("after its control", a, blocks.Availability{})
}

func TestStanding_AnExitThatWasSetAsideGetsAnotherTryAfterAMinute(t *testing.T) {
	s, a := newStory(t), pool(4)[0]
	s.reply(captcha)
	s.defaults = []option{controlPath("/control")}
	s.get(a, "")
	s.wantAccess(a, blocks.Excluded)
	s.wait(time.Minute)
	s.wantAccess(a, blocks.Open)
}

func TestStanding_AListedExitRestsOnlyWhileItsRefusalMayBeABan(t *testing.T) {
	exits := list(8)
	a, b := exits[0], exits[1]
	for name, c := range map[string]struct {
		response site.Summary
		// next follows a rejection of f through a.
		next func(s *story, f *fetch)
		want bool
	}{
		"another exit gets the URL":     {status403, func(_ *story, f *fetch) { f.try(b) }, true},
		"the rejection was a stray 502": {status502, func(_ *story, f *fetch) { f.try(b) }, false},
		"the exit has had a page meanwhile": {status403, func(s *story, f *fetch) {
			s.warmUp(a)
			f.try(b)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(exits...)
			s.reply(c.response, times(1))
			f := s.request("")
			f.try(a)
			c.next(s, f)
			s.wait(10 * time.Second)
			if rests, isTold := s.standing(a).Rests, s.finding(gatewayapi.Bans) != nil; rests != c.want ||
				isTold != c.want {
				t.Errorf("the exit rests: %t, and the user is told of bans: %t; want %t", rests, isTold, c.want)
			}

			s.wait(time.Minute)
			if s.standing(a).Rests {
				t.Error("the first rest lasts for more than a minute")
			}
		})
	}

	t.Run("the refusals of another exit turn out to be a limit", func(t *testing.T) {
		s := newStory(t)
		s.warmUp(exits...)
		s.reply(status403, times(1))
		f := s.request("")
		f.try(a)
		f.try(b)
		s.meetLimit(b, status403)
		if s.standing(a).Rests {
			t.Error("the exit still rests")
		}
	})
}

func TestStanding_WhileAVendorsIDsFailOneNewIDAtATimeTestsTheSite(t *testing.T) {
	s, ids := newStory(t), vendorIDs(6)
	working, fresh := ids[4], ids[5]
	listed := blocks.Exit{ID: "listed", Group: "vendor", GroupSize: 1}
	s.warmUp(ids[:5]...)
	untried := blocks.Availability{Untried: true, Unreliable: true}
	s.wantStanding("while all is well", fresh, untried)
	s.reply(status502)
	for _, e := range ids[:4] {
		s.get(e, "", noGuess)
	}

	s.wantAccess(fresh, blocks.AwaitsTest)
	s.wantStanding("during the outage", working, blocks.Availability{})
	s.wantStanding("during the outage", listed, untried)
	s.awaitAccess(fresh)
	untried.Test = true
	s.wantStanding("after the first pause", fresh, untried)
}

func TestStanding_TheTestThatDecidesOnABanDoesNotWaitForItsGroup(t *testing.T) {
	for name, c := range map[string]struct {
		response site.Summary
		after    time.Duration
		want     blocks.Access
	}{
		"a 429 that may now be a ban":      {status429, 100 * time.Second, blocks.Open},
		"a 429 that is too young for that": {status429, 30 * time.Second, blocks.AwaitsTest},
		"a 502, which never is one":        {status502, 100 * time.Second, blocks.AwaitsTest},
		"a 429 that has stated its end": {
			retryAfter(status429, 10*time.Second), 100 * time.Second, blocks.AwaitsTest,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), list(8)
			s.warmUp(exits...)
			s.reply(c.response)
			for _, e := range exits[:4] {
				s.get(e, "", noGuess)
			}
			s.wait(c.after)
			s.get(exits[0], "")
			s.wantAccess(exits[1], c.want)

			// Once its rejections have lasted, the exit waits for the group's tests again.
			s.get(exits[1], "")
			s.wait(5 * time.Second)
			s.get(exits[2], "")
			s.wantAccess(exits[1], blocks.AwaitsTest)
		})
	}
}

func TestStanding_ARefusalMustLastAMinuteIfTheSiteHasLimitedRequests(t *testing.T) {
	exits := pool(2)
	a, b := exits[0], exits[1]
	toldToWait := func(s *story) {
		s.reply(status429, times(1))
		s.get(b, "")
	}
	for name, c := range map[string]struct {
		before   func(*story)
		response site.Summary
		bans     int
	}{
		"403 out of the blue":           {func(*story) {}, status403, 1},
		"403 as a penalty after a 429":  {toldToWait, status403, 0},
		"403 that has been a limit":     {func(s *story) { s.meetLimit(b, status403) }, status403, 0},
		"a firewall closes after a 429": {toldToWait, noConnect, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(a, b)
			c.before(s)
			s.reply(c.response, through(a))
			s.crawlFor(45*time.Second, a, b)
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestNextStep_AnotherExitIsAskedBeforeABanUnlessOneWasJustServed(t *testing.T) {
	exits := pool(3)
	a, b, spare := exits[0], exits[1], exits[2]
	for name, c := range map[string]struct {
		// The test that can ban a is due after about 16 seconds.
		servedFor time.Duration
		thenFails bool
		want      int
	}{
		"another exit is served until the test": {servedFor: 15 * time.Second},
		"the crawl has left ten seconds before": {servedFor: 5 * time.Second, want: 1},
		"the crawl has left at once":            {want: 1},
		"the other exit has just failed too":    {servedFor: 15 * time.Second, thenFails: true, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(spare, b, a)
			s.reply(status403, through(a))
			s.get(a, "")
			s.crawlFor(c.servedFor, b)
			if c.thenFails {
				s.reply(status502, times(1))
				s.get(b, "")
			}

			s.wait(20*time.Second - c.servedFor)
			wantEffects[blocks.Ban](s, 1)
			if got := len(slices.DeleteFunc(s.controls, through(a))); got != c.want {
				t.Errorf("%d controls have gone through other exits, want %d", got, c.want)
			}
		})
	}
}

func TestNextStep_AControlFetchesTheBodyOnlyIfTheSignIsInIt(t *testing.T) {
	for _, needsGET := range []bool{false, true} {
		s, a := newStory(t), pool(1)[0]
		s.warmUp(a)
		blockPage := status403
		blockPage.NeedsGET = needsGET
		s.reply(blockPage, times(1))
		s.get(a, "")
		if len(s.controls) != 1 || s.controls[0].Full != needsGET {
			t.Errorf("for a sign that needs a GET: %t, the controls are %+v", needsGET, s.controls)
		}
	}
}

func TestNextStep_TheTestsOfAnExitEndOnceItIsUnbanned(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.reply(status403)
	s.get(a, "")
	s.observe(blocks.Unban{Exits: map[string]bool{a.ID: true}})
	s.forget()
	s.wait(time.Minute)
	s.wantControls()
}

func TestSite_KnowsOnlyTheSignsOfItsOwnLimits(t *testing.T) {
	s, a := newStory(t), pool(1)[0]
	s.warmUp(a)
	s.meetLimit(a, status503)
	if !s.site.LimitsWith(status503.Sign, s.now) || s.site.LimitsWith(status502.Sign, s.now) {
		t.Error("a limit with 503 is unknown, or also covers 502")
	}
}

func TestSite_AURLThatWorksElsewhereExplainsARejectionUnlessTheExitMayBeUnusable(t *testing.T) {
	exits := pool(3)
	served, fresh, other := exits[0], exits[1], exits[2]
	for name, c := range map[string]struct {
		rejected blocks.Exit
		response site.Summary
		want     bool
	}{
		"an exit that has worked is refused, and its control fails": {served, status403, true},
		"the same at a new exit":                                    {fresh, status403, false},
		"a new exit is paused for a 429":                            {fresh, status429, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.warmUp(served)
			s.reply(c.response, through(c.rejected))
			s.reply(proxyFails, toControls)
			f := s.request("")
			rejection := f.try(c.rejected)
			f.try(other)
			if got := rejection.IsExplained(); got != c.want {
				t.Errorf("the rejection %+v is explained: %t", rejection.Diagnosis, got)
			}
		})
	}
}
