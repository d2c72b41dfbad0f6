package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// idle is the current traffic of a site that has none. It must not be changed.
var idle client.ActivityRow

type siteRow struct {
	client.Usage
	// Cooldowns counts the cooldowns and last choices that name the site itself.
	Cooldowns int
	// SiteStanding counts the site's exits. It is zero unless counted is set.
	client.SiteStanding
	counted bool
	// standings has the reasons for those counts.
	standings *standings
	Blocked   []client.BlockedGroup
	// Pacing has an entry for each namespace in which the site is paced, and for each paced section.
	Pacing []client.PacedTarget
	// Trouble is nil unless the site is in trouble now.
	Trouble *siteTrouble
	// Now is the traffic of about the last 30 seconds.
	Now *client.ActivityRow
}

// Queue returns the pacing with the longest wait, or nil if the site is not paced.
func (s *siteRow) Queue() *client.PacedTarget {
	if len(s.Pacing) == 0 {
		return nil
	}
	return new(slices.MaxFunc(s.Pacing, func(a, b client.PacedTarget) int {
		return cmp.Compare(a.WaitSeconds, b.WaitSeconds)
	}))
}

// Reasons says why the site cannot use all exits, or is empty.
func (s *siteRow) Reasons() string { return s.standings.Reasons(s.Key) }

// RefusesAll reports whether the site has rejected every request that has not failed. Its exits
// need not be in cooldown then.
func (s *siteRow) RefusesAll() bool {
	blocked := s.Results.Blocked()
	return blocked > 0 && blocked >= s.Connections-s.Failures
}

// HasNoPage reports whether the site or the proxies refuse every request, although exits may be usable.
func (s *siteRow) HasNoPage() bool { return s.RefusesAll() || diagnosis.IsRefusedByProxies(s.Now) }

// StoppedByBudget is the sentence about the site if a Budget stops its requests, and otherwise empty.
func (s *siteRow) StoppedByBudget() string {
	if s.Now.BudgetRefusal == "" {
		return ""
	}
	return diagnosis.Describe(s.Now, withoutNamespace).Sentence()
}

// failsAll reports whether the site has had requests, and each has failed.
func (s *siteRow) failsAll() bool { return s.Failures > 0 && s.Failures >= s.Connections }

// Tone says how well the site can be crawled through its exits.
func (s *siteRow) Tone() string {
	if s.HasNoPage() {
		return "bad"
	}
	return s.toneOfExits()
}

// toneOfExits says how bad the loss of exits is.
func (s *siteRow) toneOfExits() string {
	switch {
	case s.Usable == 0:
		return "bad"
	case 2*s.Usable <= s.Exits:
		return "warn"
	}
	return "ok"
}

// Named is false for the row that stands for all sites beyond the operator's limits.
func (s *siteRow) Named() bool { return s.Key != gatewayapi.Other }

// sites joins traffic, cooldowns, blocked groups, pacing and findings by target.
type sites struct {
	byHost    map[string]*siteRow
	cooldowns []client.Cooldown
	standings standings
}

// readSites counts the exits of each site by known.
func readSites(v *view, known standings) *sites {
	s := &sites{cooldowns: fromAPI(v, v.c.feeds.cooldowns), standings: known}
	traffic := fromAPI(v, v.usage().byTarget)
	s.byHost = make(map[string]*siteRow, len(traffic)+len(s.cooldowns))

	for _, u := range traffic {
		s.row(u.Key).Usage = u
	}
	for _, g := range fromAPI(v, v.c.feeds.blocked) {
		row := s.row(g.Target)
		row.Blocked = append(row.Blocked, g)
	}
	for _, cd := range s.cooldowns {
		if cd.Target != "" {
			s.row(cd.Target).Cooldowns++
		}
	}
	for _, held := range known.heldBack {
		if held.Target != "" {
			s.row(held.Target).Cooldowns++
		}
	}
	for _, p := range fromAPI(v, v.c.feeds.paced) {
		if v.c.shows(p.Namespace) {
			row := s.row(p.Target)
			row.Pacing = append(row.Pacing, p)
		}
	}

	current := fromAPI(v, v.c.feeds.troubled)
	for host, now := range current.now {
		row := s.row(host)
		row.Now = now
		row.Trouble = current.byHost[host]
	}
	return s
}

// row returns the row of a host, which it adds if there is none.
func (s *sites) row(host string) *siteRow {
	if s.byHost[host] == nil {
		row := &siteRow{Key: host, Now: &idle, standings: &s.standings}
		if row.Named() {
			row.SiteStanding, row.counted = s.standings.Site(host)
		}
		s.byHost[host] = row
	}
	return s.byHost[host]
}

// sorted returns the troubled sites first. Within each severity, those that block a group come
// first, then those with the most cooldowns, and then the busiest.
func (s *sites) sorted() []*siteRow {
	return worstFirst(slices.SortedFunc(maps.Values(s.byHost), func(a, b *siteRow) int {
		return cmp.Or(cmp.Compare(len(b.Blocked), len(a.Blocked)), cmp.Compare(b.Cooldowns, a.Cooldowns),
			cmp.Compare(b.Connections, a.Connections), cmp.Compare(a.Key, b.Key))
	}))
}

// cooldownsWhere returns the cooldowns whose target keep accepts, the longest first.
func (s *sites) cooldownsWhere(keep func(target string) bool) (kept []*client.Cooldown) {
	for i := range s.cooldowns {
		if keep(s.cooldowns[i].Target) {
			kept = append(kept, &s.cooldowns[i])
		}
	}

	slices.SortFunc(kept, func(a, b *client.Cooldown) int {
		return cmp.Or(b.Until.Compare(a.Until), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Target, b.Target))
	})
	return kept
}

func (c *Console) listBlockedGroups(ctx context.Context) ([]client.BlockedGroup, error) {
	groups, err := c.o.API.BlockedGroups(ctx)
	return slices.DeleteFunc(groups, func(g client.BlockedGroup) bool { return !c.shows(g.Namespace) }), err
}

// sortSites is like sortProxies, but equal rows keep their order.
func sortSites(rows []*siteRow, order string) {
	column, down := strings.CutPrefix(order, "-")
	value := map[string]func(*siteRow) int64{
		"requests": func(r *siteRow) int64 { return r.Connections },
		"time":     (*siteRow).LatencyMillis,
	}[column]
	if value == nil {
		return
	}

	slices.SortStableFunc(rows, func(a, b *siteRow) int {
		if down {
			a, b = b, a
		}
		return cmp.Compare(value(a), value(b))
	})
}

func sitesPage(v *view) any {
	s, search := readSites(v, fromAPI(v, v.c.feeds.standings)), nameSearchOf(v)
	rows := slices.DeleteFunc(s.sorted(), func(r *siteRow) bool { return !search.matches(r.Key) })
	sortSites(rows, v.Query.Get("sort"))
	page := pageOf(v, "page", rows, 25)
	cooldowns := s.cooldownsWhere(func(target string) bool {
		return search.matches(target) || policy.Target{Host: search.host}.CoveredBy(target)
	})

	held := slices.DeleteFunc(slices.Clone(s.standings.heldBack), func(h heldBack) bool {
		return h.Target != "" && !search.matches(h.Target)
	})

	var blocked []client.BlockedGroup
	for _, g := range fromAPI(v, v.c.feeds.blocked) {
		if search.matches(g.Target) {
			blocked = append(blocked, g)
		}
	}

	var troubled []*siteTrouble
	for _, row := range page.Rows {
		if row.Trouble != nil {
			troubled = append(troubled, row.Trouble)
		}
	}

	return map[string]any{
		"Troubled": troubled, "NeverServed": fromAPI(v, v.c.feeds.troubled).neverServed,
		"Sites": page, "Today": today(v, client.UsageBySite), "Blocked": pageOf(v, "blocked", blocked, 25),
		"Cooldowns": pageOf(v, "cooldowns", cooldowns, 25), "HeldBack": pageOf(v, "held", held, 25),
	}
}
