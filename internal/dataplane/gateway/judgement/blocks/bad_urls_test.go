package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// giveBackURLs has n URLs under /bad fail twice through exitA, whose controls work.
func giveBackURLs(s *story, n int, response site.Summary) {
	s.warmUp(exitA)
	s.reply(response, under("/bad"))
	for i := range n {
		s.request(fmt.Sprint("/bad/", i), noGuess).failThrough(exitA, exitA)
	}
}

func TestAClientsRetryOfAURLThatWasJustGivenBackGetsOneTry(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		exit     blocks.Exit
		path     string
		after    time.Duration
		final    bool
	}{
		{"a page that always crashes", status500, exitA, "/bad/0", 0, true},
		{"a page that always gets 429", status429, exitA, "/bad/0", 0, true},
		{"another page", status500, exitA, "/bad/other", 0, false},
		{"a forbidden page", status403, exitA, "/bad/0", 0, false},
		{"a stated end still binds", retryAfter(status429, time.Second), exitA, "/bad/0", 0, false},
		{"an exit that has never worked may be the cause", status500, exitB, "/bad/0", 0, false},
		{"the next crawl, a quarter of an hour later", status500, exitA, "/bad/0", 15 * time.Minute, false},
	} {
		tell(t, c.name, func(s *story) {
			giveBackURLs(s, 1, c.response)
			s.wait(c.after)
			wantEqual(s, "final", s.get(c.exit, c.path).Final, c.final)
		})
	}

	tell(t, "a page that has had only one try", func(s *story) {
		s.warmUp(exitA)
		s.reply(status500, under("/bad"))
		s.request("/bad", noGuess).failThrough(exitA)
		wantEqual(s, "final", s.get(exitA, "/bad").Final, false)
	})

	tell(t, "a page that has failed together with its controls' proxy", func(s *story) {
		s.warmUp(exitA)
		s.reply(status500, under("/bad"))
		s.reply(proxyFails, toControls)
		s.request("/bad", noGuess).failThrough(exitA, exitA)
		wantEqual(s, "final", s.get(exitA, "/bad").Final, false)
	})
}

// limitLogin has the site reject four pages of login 1 in a row, and then serve it again.
func limitLogin(s *story, response site.Summary) {
	s.warmUp(exitA)
	s.get(exitA, "", withLogin(1))
	for range 4 {
		s.meet(response, exitA, withLogin(1), noGuess)
	}
	s.wait(time.Second)
	s.get(exitA, "", withLogin(1))
}

func TestURLsGetTwoTriesOnceRetriesHaveNeverHelped(t *testing.T) {
	for _, c := range []struct {
		name      string
		response  site.Summary
		gaveUp    int
		meanwhile func(s *story)
		final     bool
	}{
		{"a shop with many broken pages", status503, 3, nil, true},
		{"two broken pages", status503, 2, nil, false},
		{"the site also fails by chance", status503, 3, func(s *story) { s.knows(status503, factChance) }, false},
		{
			"the site also limits with that status", status503, 3,
			func(s *story) { s.knows(status503, factLimit) }, false,
		},
		{"the site states an end", retryAfter(status503, time.Second), 3, nil, false},
		{"forbidden pages have their own number of tries", status403, 3, nil, false},
		{"a quarter of an hour later", status503, 3, func(s *story) {
			s.wait(15 * time.Minute)
			s.warmUp(exitA)
		}, false},
		{"a limit has just begun", status503, 3, func(s *story) {
			for _, e := range list(8) {
				s.meet(status503, e)
			}
		}, false},
		{
			"no control shows that the exit works", status503, 3,
			func(s *story) { s.reply(proxyFails, toControls) }, false,
		},
	} {
		tell(t, c.name, func(s *story) {
			giveBackURLs(s, c.gaveUp, c.response)
			if c.meanwhile != nil {
				c.meanwhile(s)
			}
			page := s.request("/bad/next")
			page.try(exitA)
			noGuess(page)
			wantEqual(s, "the second try is final", page.try(exitA).Final, c.final)
		})
	}

	tell(t, "a first try is never the last", func(s *story) {
		giveBackURLs(s, 3, status503)
		wantEqual(s, "final", s.get(exitA, "/bad/next", noGuess).Final, false)
	})

	tell(t, "the site limits the request's login with that status", func(s *story) {
		limitLogin(s, status503)
		s.crawl(20, 0, exitA)
		giveBackURLs(s, 3, status503)
		wantEqual(s, "final", s.request("/bad/next", withLogin(1), noGuess).failThrough(exitA, exitA).Final, false)
	})
}

func TestTheBadURLsOfOnePrincipalCostNoOtherItsTries(t *testing.T) {
	for principal, wantFinal := range map[string]bool{"team": true, "other": false} {
		tell(t, principal, func(s *story) {
			giveBackURLs(s, 3, status500)

			s.defaults = []option{byPrincipal(principal), noGuess}
			s.crawl(20, 0, exitA)
			s.request("/bad/own").failThrough(exitA, exitA)
			next := s.request("/bad/next")
			next.try(exitA)
			wantEqual(s, "the second try is the last", next.try(exitA).Final, wantFinal)
		})
	}
}
