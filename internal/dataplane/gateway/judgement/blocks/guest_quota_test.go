package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestAControlsLimitSaysNothingAboutALoginThatTheSiteDoesNotLimit(t *testing.T) {
	for _, c := range []struct {
		name    string
		exit    blocks.Exit
		control site.Summary
		login   uint64
		before  func(s *story)
		want    blocks.Access
	}{
		{"an API with a small quota for guests", exitA, status429, 1, nil, blocks.Open},
		{"a request of a guest", exitA, status429, 0, nil, blocks.AwaitsTest},
		{"a refused control", exitA, status403, 1, nil, blocks.AwaitsTest},
		{"an exit that has never worked", exitB, status429, 1, nil, blocks.AwaitsTest},
		{"clients get 429 too", exitA, status429, 1, func(s *story) { s.meet(status429, exitC) }, blocks.AwaitsTest},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			if c.before != nil {
				c.before(s)
			}
			s.reply(c.control, toControls)
			s.meet(status403, c.exit, withLogin(c.login))
			s.wantAccess(c.exit, c.want)
		})
	}
}

func TestAnExitGetsNoControlForALoginWhileTheGuestsQuotaIsUsedUp(t *testing.T) {
	useUpQuota := func(s *story) {
		s.warmUp(exitA)
		s.reply(status429, toControls, times(1))
		s.wantVerdict(s.meet(status403, exitA, withLogin(1)), blocks.Forbidden)
		s.forget()
	}
	for _, c := range []struct {
		name     string
		response site.Summary
		login    uint64
		after    time.Duration
		controls int
		verdict  blocks.Verdict
	}{
		{"another forbidden URL", status403, 1, 0, 0, blocks.Forbidden},
		{"an error", status502, 1, 0, 0, blocks.Occasional},
		{"a forbidden URL a minute later", status403, 1, time.Minute, 1, blocks.Forbidden},
		{"a guest's forbidden URL", status403, 0, 0, 1, blocks.Forbidden},
		{"the login is limited too", status429, 1, 0, 1, blocks.Occasional},
	} {
		tell(t, c.name, func(s *story) {
			useUpQuota(s)
			s.wait(c.after)
			s.wantVerdict(s.meet(c.response, exitA, withLogin(c.login)), c.verdict)
			wantEqual(s, "controls", len(s.controls), c.controls)
		})
	}

	tell(t, "the third refused URL in a row may be a ban", func(s *story) {
		useUpQuota(s)
		s.meet(status403, exitA, withLogin(1))
		s.reply(status429, toControls)
		s.wantVerdict(s.meet(status403, exitA, withLogin(1)), blocks.Unknown)
		wantEqual(s, "controls", len(s.controls), 1)
	})
}
