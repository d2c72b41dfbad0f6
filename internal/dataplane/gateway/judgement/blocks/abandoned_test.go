package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestARequestWhoseClientHasLeftShowsALimitIfNothingElseIsLikely(t *testing.T) {
	for _, c := range []struct {
		name     string
		response site.Summary
		login    uint64
		facts    []string
		rates    int
	}{
		{"a 429 with an end", retryAfter(status429, time.Second), 0, nil, 1},
		{"a known limit on a login's exit", status429, 1, []string{factLimit}, 1},
		{"a limit that may be on the login", retryAfter(status429, time.Second), 1, nil, 0},
		{"an error", status503, 0, nil, 0},
	} {
		tell(t, c.name, func(s *story) {
			s.crawl(10, time.Second, exitA)
			s.knows(c.response, c.facts...)
			s.reply(proxyFails, toControls)
			page := s.request("", withLogin(c.login))
			page.meet(c.response, exitA)
			s.observe(blocks.GaveUp{Rejections: page.Earlier, ClientLeft: true})
			s.wait(time.Second)
			s.warmUp(exitA)
			wantEffects[blocks.LearnRate](s, c.rates)
		})
	}
}
