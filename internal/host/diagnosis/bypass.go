package diagnosis

import (
	"fmt"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// lostShare says that a crawl loses pages if one request in so many fails or ends blocked. A few
// forbidden URLs are normal.
const lostShare = 5

// BypassesBlocks reports whether a site blocks whole lists or pools at no loss of pages, because
// other proxies get them. That needs no attention. row can be nil.
func BypassesBlocks(row *client.ActivityRow) bool {
	if row == nil || row.LastPages == nil || len(blockedBySite(row))+len(row.BannedGroups) == 0 {
		return false
	}
	if group := row.LastPages.Group; (describer{row: row}).blocks(group) || slices.Contains(row.BannedGroups, group) {
		return false
	}

	lost := row.Failures
	if seen := row.Inspected; seen != nil {
		lost += seen.Banned + seen.RateLimited
	}
	return lost == 0 || lost*lostShare < row.Requests
}

// bypass names the proxies that get the pages in place of blocked ones.
func (d describer) bypass() string {
	if !BypassesBlocks(d.row) {
		return ""
	}

	last := *d.row.LastPages
	through := d.carrier(last)
	if last.Tier > 0 {
		through = fmt.Sprintf("tier %d, %s", last.Tier, through)
	}
	if last.Requests == 1 {
		return "the last page came through " + through
	}
	return fmt.Sprintf("the last %d pages came through %s", last.Requests, through)
}
