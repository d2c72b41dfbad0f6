package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestStatedEnd_AProvisionalOneHoldsForFiveMinutesOrUntilAPage(t *testing.T) {
	s := newStory(t)
	s.site.Observe(blocks.ToldToWait{Exit: exitA, Principal: "team", RetryAfter: time.Hour}, s.now)
	holds := func(principal string, e blocks.Exit, after time.Duration) bool {
		return !s.site.StatedEnd(principal, e.ID, s.now.Add(after)).IsZero()
	}

	if !holds("team", exitA, 4*time.Minute) || holds("team", exitA, 5*time.Minute) {
		t.Error("want the end to hold for five minutes")
	}
	if holds("team", exitB, 0) || holds("other", exitA, 0) {
		t.Error("the end holds for another exit or principal")
	}
	s.get(exitB, "/page")
	if holds("team", exitA, 0) {
		t.Error("the end has outlasted a page")
	}
}
