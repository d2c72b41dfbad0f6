package blocks_test

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// refuseEveryOther has the site refuse the first try of every other exit.
func refuseEveryOther(s *story, exits []blocks.Exit) {
	for pair := range slices.Chunk(exits, 2) {
		s.reply(status403, through(pair[0]))
		s.get(pair[0], "", noGuess)
		s.warmUp(pair[1])
	}
}

func TestARunOfRefusedIDsBlocksNoVendorOfWhichTheSiteRefusesManyAnyway(t *testing.T) {
	for _, c := range []struct {
		name    string
		exits   []blocks.Exit
		run     int
		blocked bool
	}{
		{"a usual run", vendorIDs(100), 15, false},
		{"an unusually long one", vendorIDs(100), 50, true},
		{"a pool, whose new addresses cost money", pool(100), 15, true},
	} {
		tell(t, c.name, func(s *story) {
			refuseEveryOther(s, c.exits[:40])
			s.reply(status403)
			for _, e := range c.exits[40:][:c.run] {
				s.get(e, "")
			}
			wantEqual(s, "blocked", s.site.Group(c.exits[0].Group).Blocked, c.blocked)
		}, controlPath("/health"))
	}

	tell(t, "a limit on IDs that have worked is still an outage", func(s *story) {
		ids := vendorIDs(40)
		refuseEveryOther(s, ids)
		for _, i := range []int{1, 3, 5} {
			s.meet(status429, ids[i])
		}
		s.wantVerdict(s.meet(status429, ids[7]), blocks.Paused)
	}, controlPath("/health"))
}
