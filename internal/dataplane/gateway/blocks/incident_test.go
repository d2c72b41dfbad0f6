package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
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
	s.warmUp(exitB, exitA)
	limit := wantEffects[blocks.LearnRate](s, 1)[0].Limit
	wantEqual(s, "rejections", limit.Rejected, 3)
}
