package blocks_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func withoutLearning(f *fetch) { f.Origin.NoLearning = true }

func TestWithoutLearningOnlyAProbablyMissingFileGetsNoExtraTries(t *testing.T) {
	for _, c := range []struct {
		name        string
		response    site.Summary
		exit        blocks.Exit
		retryHelped bool
		excused     int
	}{
		{"an object store that refuses missing files", status403, exitA, false, 0},
		{"a site that fails for many URLs", status503, exitA, false, 1},
		{"an exit that has never worked", status403, exitB, false, 1},
		{"a site at which a retry has helped", status403, exitA, true, 1},
	} {
		tell(t, c.name, func(s *story) {
			s.warmUp(exitA)
			if c.retryHelped {
				page := s.request("")
				page.meet(c.response, exitA)
				page.try(exitA)
			}

			s.meet(c.response, exitA)
			s.meet(c.response, exitA)
			wantEqual(s, "excused tries", s.meet(c.response, c.exit).ExtraTries, c.excused)
			s.wantControls()
		}, withoutLearning)
	}
}

func TestTurningLearningOffLiftsOnlyTheBansThatHaveACooldown(t *testing.T) {
	s, id := newStory(t), vendorIDs(1)[0]
	s.warmUp(exitA, exitB, id)
	s.reply(captcha)
	s.get(exitA, "")
	s.get(id, "")
	if lifted := s.site.Unlearn(s.now); !slices.Equal(lifted, []blocks.Exit{exitA}) {
		t.Errorf("the lifted bans are %v, want that of %s", lifted, exitA.ID)
	}
	s.wantAccess(exitA, blocks.Open)
}

func TestWithoutLearningAStatedEndBindsItsExitAndCostsNoTry(t *testing.T) {
	s := newStory(t, withoutLearning)
	s.wantVerdict(s.meet(retryAfter(status429, time.Minute), exitA), blocks.Paused)
	wantEqual(s, "the wait", s.site.StatedEnd("team", exitA.ID, s.now).Sub(s.now), time.Minute)
}

func TestTurningLearningOffLeavesTheCauseOfAWaitingRequestUnknown(t *testing.T) {
	s := newStory(t)
	s.warmUp(exitA)
	s.holdsControls = true
	waiting := s.meet(status403, exitA)

	s.site.Unlearn(s.now)
	s.sendControls()
	s.wantVerdict(waiting, blocks.Unknown)
}
