package blocks

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

const (
	// pagesAfterTests is how many pages show that the site is still open after it has rejected the
	// old exits.
	pagesAfterTests = 3
	// shareOfAllowance is the share of an old exit's average number of pages that the new exit must
	// get, to show that a new address helps. It is below 1, because flaky proxies lose pages, and
	// each gateway sees only its own pages.
	shareOfAllowance = 0.75
)

// comparison asks whether a new member of a pool does better than the old ones, which were all
// rejected together. Its first page does not show that. A limit on all exits reopens with a few
// pages, and the requests that test the old exits fail if the new one has just taken those. The
// zero value means that no comparison is under way.
type comparison struct {
	// newExit is the ID of the new member.
	newExit string
	// sign is how the site has rejected the old exits.
	sign site.Sign
	// allowance is how many pages each old exit of the pool had got on average before it was rejected.
	allowance float64
	// began is when the first page arrived through the pool's new exit.
	began time.Time
	// pausedAt is when the new exit was first paused for the same kind of rejection as the old
	// exits, or zero.
	pausedAt time.Time
	// pages counts the pages of the new exit.
	pages int
	// laterPages counts the pages that were requested after the old exits were tested for whether
	// the site still rejects them.
	laterPages int
	// rejected has the IDs of the old exits that the site has rejected again when they were tested
	// meanwhile.
	rejected []string
}

// newComparison begins to compare the new exit fresh with the old exits. The first page through
// fresh has ended an outage with that kind of rejection.
func (m moment) newComparison(fresh *exit, sign site.Sign) comparison {
	var exits, pages float64
	for _, x := range m.site.paused {
		if x.Group == fresh.Group && x.served {
			exits++
			pages += float64(x.meter.life.Count)
		}
	}
	return comparison{newExit: fresh.ID, sign: sign, allowance: pages / max(exits, 1), began: m.now}
}

func (c *comparison) isUnderWay(now time.Time) bool {
	if c.pausedAt.IsZero() {
		// Sessions may send nothing more through the new exit. The next request that tests each old
		// exit then decides whether it is banned.
		return now.Sub(c.began) < model.QuietPause
	}
	// The pool would try another new address just as soon if the new exit had got no page at all.
	return now.Sub(c.began) < firstInterval
}

// addPage counts a normal response through the new exit.
func (c *comparison) addPage(sent time.Time) {
	if !c.pausedAt.IsZero() && sent.After(c.pausedAt) {
		return // Waiting has brought this page, and not the address.
	}

	c.pages++
	if sent.Sub(c.began) >= model.TestTime {
		c.laterPages++
	}
}

// addPause takes a member of the group that has just been paused.
func (c *comparison) addPause(x *exit, now time.Time) {
	if x.ID == c.newExit && model.LooksAlike(x.rejectionRun.sign, c.sign) {
		c.pausedAt = cmp.Or(c.pausedAt, now)
	}
}

// addFailedTest takes a member of the group that was shown to be the cause of a rejection.
func (c *comparison) addFailedTest(id string, now time.Time) {
	if !c.isUnderWay(now) {
		return
	}
	if !slices.Contains(c.rejected, id) {
		c.rejected = append(c.rejected, id)
	}
}

// showsThatAddressHelps reports whether the new exit has got enough pages to show that a new
// address helps. That includes a new exit that has got most of a small per-address allowance before
// the requests that test the old exits were over.
func (c *comparison) showsThatAddressHelps() bool {
	return c.laterPages >= pagesAfterTests || float64(c.pages) >= shareOfAllowance*c.allowance
}

// compare takes a page through x, which is a member of g. If that settles whether a new member does
// better than the old ones, the old exits are judged.
func (o *observation) compare(x *exit, g *group, sent time.Time, origin Origin) {
	c := &g.comparison
	if x.ID != c.newExit || !c.isUnderWay(o.now) {
		return
	}

	c.addPage(sent)
	if !c.showsThatAddressHelps() {
		return
	}

	rejected := c.rejected
	*c = comparison{}
	for _, id := range rejected {
		old := o.site.paused[id]
		if old != nil && o.move(old, exitEvent{kind: newExitHelped, sent: o.now, now: o.now}) != noEffect {
			o.scheduleTests(old, o.newTest(old, origin), false)
		}
	}
}
