package rules

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// LinkTests are the further tries that show whether a refused signed link has lapsed. They follow once
// the other rules have given its request up, even with Ruling.Final.
type LinkTests struct {
	// Until, unless it is zero, is how long the link is repeated, because the site may block every exit.
	Until time.Time
	// Elsewhere says that the link is then tried through other exits, although it has a session or a
	// login, because its exit may be banned.
	Elsewhere bool
}

// LeavesLinkOpen reports whether a refused link may work later or through another exit after that ruling.
func (r Ruling) LeavesLinkOpen() bool { return r.ExitNotCleared && !r.NoSearch }

// LinkTests returns the tests of the link that the ruling and the site's other responses leave open.
func (v Judged) LinkTests() LinkTests {
	if !v.Ruling.LeavesLinkOpen() {
		return LinkTests{}
	}

	tests, fewest := v.URL.LinkTests, model.RejectionsToBan
	if v.Known.MeansBadURL { // A few dead links in a row are then common.
		fewest *= 2
	}
	if v.URL.RefusedInARow < fewest {
		tests.Until = time.Time{}
	}
	return tests
}

// MayBeDeadLink reports whether the request is for a signed link that has more likely lapsed than met
// only banned exits. A search through all exits would then cost 20 further refusals in vain.
func (v Rejection) MayBeDeadLink() bool {
	return v.URL.FollowsDeadLink || v.URL.IsSigned && v.Site.HasServed && !v.Known.RetryHelps
}
