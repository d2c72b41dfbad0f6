package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// A site needs attention if at least fewestBlocked of its requests in recentTraffic, and one in
	// blockedShare, ended blocked. A few forbidden URLs are normal.
	recentTraffic = 5 * time.Minute
	fewestBlocked = 10
	blockedShare  = 5
	// mostNamed bounds the sites and the groups that are named as problems.
	mostNamed = 5
)

// blockedSite is a site whose blocks reach the crawler.
type blockedSite struct {
	Target   string `json:"target"`
	Requests int64  `json:"requests"`
	Blocked  int64  `json:"blocked"`
}

// blocking is the part of the status that shows whether a crawl is being blocked.
type blocking struct {
	// BlockedSites has the site with the most blocked requests first.
	BlockedSites  []blockedSite         `json:"blockedSites"`
	BlockedGroups []client.BlockedGroup `json:"blockedGroups"`
}

func readBlocking(
	ctx context.Context, in *factory.Installation, c *factory.API, recent []client.Usage, troubled TroubledSites,
) (blocking, error) {
	b := blocking{BlockedSites: []blockedSite{}, BlockedGroups: []client.BlockedGroup{}}
	hopeless := diagnosis.HopelessHosts(slices.Values(recent))
	for _, u := range recent {
		if hopeless[u.Key] && !troubled.has(u.Key) {
			continue
		}

		responded := diagnosis.Responded(u.Results, u.Failures)
		if r := u.Results; r.Blocked() >= fewestBlocked && r.Blocked()*blockedShare >= responded {
			b.BlockedSites = append(b.BlockedSites, blockedSite{
				Target:   u.Key,
				Requests: responded,
				Blocked:  r.Blocked(),
			})
		}
	}

	slices.SortStableFunc(b.BlockedSites, func(x, y blockedSite) int { return cmp.Compare(y.Blocked, x.Blocked) })
	groups, err := c.BlockedGroups(ctx)
	for _, g := range groups {
		if in.Namespace() == "" || g.Namespace == in.Namespace() {
			b.BlockedGroups = append(b.BlockedGroups, g)
		}
	}
	return b, err
}

// withoutWrongRules leaves out the blocks whose likely cause is a rule of the user's, because a
// warning names that.
func (b blocking) withoutWrongRules(findings []client.SiteFinding) blocking {
	explained := map[string]bool{}
	for _, f := range findings {
		if diagnosis.HidesBlocks(f) {
			explained[f.Target] = true
		}
	}

	b.BlockedSites = slices.DeleteFunc(slices.Clone(b.BlockedSites), func(s blockedSite) bool {
		return explained[s.Target]
	})
	b.BlockedGroups = slices.DeleteFunc(slices.Clone(b.BlockedGroups), func(g client.BlockedGroup) bool {
		return explained[g.Target]
	})
	return b
}

// withoutBypassed leaves out the blocks that cost no pages, which the lines about the sites name.
func (b blocking) withoutBypassed(sites TroubledSites) blocking {
	b.BlockedGroups = slices.DeleteFunc(slices.Clone(b.BlockedGroups), func(g client.BlockedGroup) bool {
		return !g.ByVendor && sites.bypassesBlocks(g.Target)
	})
	return b
}

// blockingProblems describes the first few sites and groups of b.
func blockingProblems(in *factory.Installation, b blocking) (problems []attention.Item) {
	b.BlockedGroups = slices.DeleteFunc(slices.Clone(b.BlockedGroups), func(g client.BlockedGroup) bool {
		return g.NeverServed
	})
	sites, groups := b.BlockedSites[:min(len(b.BlockedSites),
		mostNamed)], b.BlockedGroups[:min(len(b.BlockedGroups), mostNamed)]
	for _, s := range sites {
		text := fmt.Sprintf("%s has blocked %d of %d recent requests", s.Target, s.Blocked, s.Requests)
		problems = append(problems, aboutObject(attention.Site, s.Target, "the blocked requests to "+s.Target, text))
	}

	for _, g := range groups {
		kind, name, _ := strings.Cut(g.Group, "/")
		group := diagnosis.GroupInWords(kind, in.DisplayName(g.Namespace, name))
		subject, cause := "the block of "+group+" by "+g.Target, g.Target+" blocks "+group
		if g.ByVendor {
			subject = "the refusal of " + g.Target + " by " + group
			cause = g.Target + ": " + diagnosis.Prohibition(g, in.Shorten)
		}

		text := fmt.Sprintf("%s; the next test request is at %s, or now after epx unban%s --target %s",
			cause, g.NextTrialAt.Local().Format(time.TimeOnly), in.RunFlag(), g.Target)
		problems = append(problems, aboutObject(attention.Site, g.Target, subject, text))
	}

	if more := len(b.BlockedSites) + len(b.BlockedGroups) - len(problems); more > 0 {
		text := output.Counted(more, "more block is", "more blocks are") + " listed by epx status -o json"
		problems = append(problems, aboutObject(attention.Site, "", "the further blocks", text))
	}
	return problems
}
