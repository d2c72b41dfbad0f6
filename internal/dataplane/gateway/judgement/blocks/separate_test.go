package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

var (
	searchSection = scopes.Scope{
		Dimension: scopes.ByPath, Key: "shop.test/search", Section: "/search",
		Host: "shop.test", Principal: "team", Sign: "429",
	}
	teamsKey = scopes.Scope{
		Dimension: scopes.ByOwner, Key: "shop.test key", IsCredentials: true,
		Host: "shop.test", Principal: "team", Sign: "429",
	}
)

// separate gives a scope that is limited with 429 a record of its own.
func (s *story) separate(scope scopes.Scope) *blocks.Site {
	s.carryOut(s.site.Separate(scopes.Separation{Scope: scope, Sign: status429.Sign, Share: 0.5}, s.now))
	return s.table.Get(blocks.Key{Namespace: storyKey.Namespace, Site: scope.Key})
}

func TestSeparate_FreesTheExitsThatOnlyTheScopesLimitHasPaused(t *testing.T) {
	for name, c := range map[string]struct {
		scope     scopes.Scope
		hasWorked bool
		response  site.Summary
		want      blocks.Access
	}{
		"the limit of a section":                  {searchSection, true, status429, blocks.Open},
		"another sign":                            {searchSection, true, status502, blocks.AwaitsTest},
		"an exit that may be unusable everywhere": {searchSection, false, status429, blocks.AwaitsTest},
		"an exit that only one key has tried":     {teamsKey, false, status429, blocks.Open},
	} {
		t.Run(name, func(t *testing.T) {
			s, exits := newStory(t), pool(2)
			a := exits[0]
			s.warmUp(exits[1])
			if c.hasWorked {
				s.warmUp(a)
			}
			s.reply(c.response)
			s.get(a, "/search", noGuess)

			part := s.separate(c.scope)
			s.wantAccess(a, c.want)
			if got := part.Availability(a, s.now).Access; got != blocks.AwaitsTest {
				t.Errorf("within the scope, the exit has the access %s", accessNames[got])
			}
		})
	}
}

func TestSeparate_LeavesALimitWithAnotherSignToTheSite(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	s.crawl(10, time.Second, a)
	s.reply(retryAfter(ruleSaysLimit, time.Second), times(2))
	s.get(a, "", noGuess)
	part := s.separate(searchSection)
	s.wait(time.Second)
	serve(part, a, s.now)
	s.warmUp(a)
	wantEffects[blocks.LearnRate](s, 1)
}

func TestSeparate_FreesALoginThatOnlyTheScopesLimitHasStopped(t *testing.T) {
	for name, c := range map[string]struct {
		before       site.Summary
		urls         int
		after        int
		site, inPart string
	}{
		"the scope's 429": {before: status429, urls: 4, site: "free", inPart: "stopped"},
		"a 403":           {before: status403, urls: 4, site: "stopped", inPart: "stopped"},
		"three of its 429s, and then a single other": {
			before: status429, urls: 3, after: 1, site: "free", inPart: "free",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLoginStory(t)
			s.rejectURLs(c.urls, c.before)
			part := s.separate(searchSection)
			s.rejectURLs(c.after, status403)
			s.wantLogin(c.site)
			if got := s.loginOf(part); got != c.inPart {
				t.Errorf("within the scope, the login is %s, want %s", got, c.inPart)
			}
		})
	}
}

func TestSeparate_AProvenLimitIsReportedAndSaysWhoseItIs(t *testing.T) {
	for _, scope := range []scopes.Scope{searchSection, teamsKey} {
		s := newStory(t)
		scope.Proven = true
		s.separate(scope)
		f := s.wantFinding(gatewayapi.Limits)
		if f.Section != scope.Section || f.Login != scope.IsCredentials || !f.Unsure {
			// it may be an overload of the scope
			t.Errorf("the finding for %+v is %+v", scope, f)
		}
	}
}

func TestSeparate_ASectionBansOnlyAnExitThatWouldBeReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		scope scopes.Scope
		exits []blocks.Exit
		bans  int
	}{
		"a member of a pool":                {searchSection, pool(2), 1},
		"an entry of a list":                {searchSection, list(2), 0},
		"an entry that the whole site bans": {scopes.Scope{}, list(2), 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.site.Scope = c.scope
			s.warmUp(c.exits...)
			s.reply(captcha)
			s.get(c.exits[0], "")
			wantEffects[blocks.Ban](s, c.bans)
		})
	}
}

func TestSeparate_ARequestThatWaitsForAControlHasMetTheScopesLimit(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.holdsControls = true
	waiting := s.request("/search").meet(status403, exitA)

	s.carryOut(s.site.Separate(scopes.Separation{Scope: searchSection, Sign: status403.Sign, Share: 0.5}, s.now))
	s.wantVerdict(waiting, blocks.Paused)
}

func TestSeparate_AControlOutsideTheSectionBlamesNoURLForA429(t *testing.T) {
	wholeHost := searchSection
	wholeHost.Section = "/"
	for name, c := range map[string]struct {
		scope    scopes.Scope
		control  string
		response site.Summary
		blames   bool
	}{
		"outside the section":        {searchSection, "/product/1", status429, false},
		"inside the section":         {searchSection, "/search/1", status429, true},
		"a section that is one host": {wholeHost, "/product/1", status429, true},
		"the scope of a key":         {teamsKey, "/product/1", status429, true},
		"a refusal":                  {searchSection, "/product/1", status403, true},
	} {
		tell(t, name, func(s *story) {
			s.site.Scope = c.scope
			s.warmUp(exitA)
			s.reply(c.response, toClients)

			rejected := s.get(exitA, "/search/2", noGuess, controlPath(c.control))
			wantEqual(s, "the request is blamed", rejected.BlamesRequest, c.blames)
		})
	}
}
