package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// scopeTest says whether a request may use a paused or blocked exit to test how far the site's
// limit reaches. It may if only requests for other paths, or of other owners, have met the limit.
type scopeTest struct {
	// by is set if the request may use the paused or blocked exit now. It says whether the request
	// differs by its path or by its owner from the requests that have met the limit.
	by scopes.Dimension
	// due is when the request may use the exit to test the limit, if it may not do so now. It is
	// zero if that is no sooner than the end of the exit's pause.
	due time.Time
}

func (c *candidates) scopeTest(e inventory.Exit, atSite blocks.Availability) scopeTest {
	mayBeTest := c.request.crawled != nil && !c.request.isHypothetical && len(c.beside) == 0
	if atSite.Access < blocks.AwaitsTest || !mayBeTest {
		return scopeTest{}
	}

	at, mayTestOwner := c.nextTest(e, scopes.ByOwner)
	switch {
	case mayTestOwner && !at.After(c.now):
		return scopeTest{by: scopes.ByOwner}
	case atSite.Access == blocks.AwaitsTest && c.mayTestPath(e):
		return scopeTest{by: scopes.ByPath}
	case mayTestOwner && (at.Before(atSite.Until) || atSite.Access == blocks.Excluded):
		return scopeTest{due: at}
	}
	return scopeTest{}
}

func (c *candidates) mayTestPath(e inventory.Exit) bool {
	if !c.suitsPathTest() {
		return false
	}
	at, may := c.nextTest(e, scopes.ByPath)
	return may && !at.After(c.now)
}

// suitsPathTest reports whether the request can test if the site's rate limit applies only to other
// URL paths, which a normal response to its next try would show.
func (c *candidates) suitsPathTest() bool {
	r := c.request
	return r.crawled != nil && len(c.request.rejections) == 0 && len(c.beside) == 0 && !r.Page.Decoration
}

func (c *candidates) nextTest(e inventory.Exit, by scopes.Dimension) (at time.Time, may bool) {
	return c.m.evidence.Sites.Scopes(c.siteKey(e.Proxy.Spec.Namespace)).NextTest(new(c.request.inClass(e, c.now)), by)
}
