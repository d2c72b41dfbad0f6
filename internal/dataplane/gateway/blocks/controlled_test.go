package blocks_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

func TestAForbiddenURLCostsOneControlAndLeavesItsExitInUse(t *testing.T) {
	s, a := newStory(t), pool(2)[0]
	s.warmUp(a)
	s.reply(status403, under("/admin"))
	s.wantVerdict(s.get(a, "/admin"), blocks.Forbidden)
	s.wantControls("/page/1?_")
	s.wantAccess(a, blocks.Open)
}

func TestARefusalThatLastsWhileOthersAreServedBansItsExit(t *testing.T) {
	s, exits := newStory(t), pool(2)
	s.warmUp(exits...)
	s.reply(status403, through(exits[0]))
	s.wantVerdict(s.get(exits[0], ""), blocks.Paused)
	s.crawl(14, time.Second, exits[1])
	wantEffects[blocks.Ban](s, 0)
	s.crawl(4, time.Second, exits[1])
	wantEffects[blocks.Ban](s, 1)
	s.wantAccess(exits[0], blocks.Excluded)
}
