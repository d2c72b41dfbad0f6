package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestALimitIsAnnouncedOnlyIfTheExitHasWaitedForItsStatedEnd(t *testing.T) {
	for _, c := range []struct {
		name      string
		response  site.Summary
		closed    time.Duration
		announced bool
	}{
		{"a true end", retryAfter(status429, 5*time.Second), 5 * time.Second, true},
		{"no end", status429, 5 * time.Second, false},
		{"an end in an hour that was false", retryAfter(status429, time.Hour), 5 * time.Minute, false},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(20, time.Second/10, exitA)
			s.knows(c.response, factLimit)
			page := s.request("")
			page.meet(c.response, exitA)
			s.crawl(5, c.closed/5, exitB)
			page.try(exitA)
			wantEqual(s, "announced", wantEffects[blocks.LearnRate](s, 1)[0].Limit.Announced, c.announced)
		})
	}
}

func TestALimitIsMeasuredOnlyByTheRejectionsWithItsOwnSign(t *testing.T) {
	s := newStory(t, lastTry, asPost)
	s.latency = 0
	s.crawl(20, time.Second/10, exitA)
	s.reply(proxyFails, toControls)
	other := retryAfter(status429, 0)
	other.Name = "rule"

	for _, response := range []site.Summary{status429, status429, status429, other} {
		s.meet(response, exitA)
		s.wait(time.Second)
	}

	s.wait(10 * time.Second)
	s.warmUp(exitA)
	limit := wantEffects[blocks.LearnRate](s, 1)[0].Limit
	wantEqual(s, "rejections", limit.Rejected, 3)
	wantEqual(s, "the time for which they lasted", limit.Pause.Duration(), 2*time.Second)
}

func TestTheTriesOfABadURLCountAmongTheRequestsThatALimitHasAccepted(t *testing.T) {
	for _, c := range []struct {
		name     string
		first    site.Summary
		control  site.Summary
		accepted int
	}{
		{"eleven pages, two controls and two tries", status500, okPage, 15},
		{"a first try with another error", status502, okPage, 14},
		{"a first try that has failed with its control", status500, status500, 13},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(10, time.Second/10, exitA)
			s.reply(c.control, toControls, times(1))
			page := s.request("", noGuess)
			page.meet(c.first, exitA)
			s.wait(time.Second)
			s.warmUp(exitA)
			page.meet(status500, exitA)
			page.giveBack()
			s.meet(retryAfter(status429, time.Second), exitA, lastTry)
			s.wait(2 * time.Second)
			wantEqual(s, "accepted", wantEffects[blocks.LearnRate](s, 1)[0].Limit.Accepted, c.accepted)
		})
	}
}
