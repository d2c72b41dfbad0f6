package cli

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// findings says in words what slows down a row or makes it expensive. It is empty if nothing does.
func (t topTable) findings(row *client.ActivityRow) string {
	var found []string
	switch {
	case t.query.By == client.ActivityBySite:
		found = []string{t.blockFinding(row), cooldownFinding(row), paceFinding(row), t.tierFinding(row), unservedFinding(row)}
	case !row.CooldownUntil.IsZero():
		found = []string{"in cooldown until " + row.CooldownUntil.Local().Format(time.TimeOnly)}
	}
	return strings.Join(slices.DeleteFunc(found, func(text string) bool { return text == "" }), "; ")
}

// blockFinding names the most likely reason for a site's banned responses.
func (t topTable) blockFinding(row *client.ActivityRow) string {
	var seen client.InspectedActivity
	if row.Inspected != nil {
		seen = *row.Inspected
	}
	rule := ruleNote(seen.Rule)
	ended := seen.OK + seen.Banned + seen.RateLimited
	// A vendor's exits are replaced without a ban, so its pages say nothing about how long an exit lasts.
	bannable := seen.OK
	for _, g := range row.Groups {
		if g.Rotating {
			bannable -= g.Requests
		}
	}
	bans := counted(int(row.Bans), "ban", "bans")
	switch {
	case len(row.BlockedGroups) > 0 && len(openGroups(row)) == 0:
		return "blocks every address of " + t.blockedNames(row) + rule + ", and no other group serves it"
	case len(row.BlockedGroups) > 0:
		return "blocks " + t.blockedNames(row) + rule
	case row.Bans > 0 && bannable >= row.Bans && seen.BannedShare > 0:
		return fmt.Sprintf("bans an exit about every %s%s; %s", counted(int(bannable/row.Bans), "page", "pages"), rule, bans)
	case row.Bans > 0:
		return bans + rule
	case seen.Banned > 0 && bannable <= 0:
		return fmt.Sprintf("%s of the requests end blocked%s", shareText(float64(seen.Banned)/float64(ended)), rule)
	case seen.Banned > 0:
		return fmt.Sprintf("%s of the requests end blocked%s but no exit is banned, so those URLs are probably forbidden",
			shareText(float64(seen.Banned)/float64(ended)), rule)
	case seen.BannedShare > 0:
		return fmt.Sprintf("%s of the tries are blocked%s and sent again through another exit", shareText(seen.BannedShare), rule)
	}
	return ""
}

func ruleNote(rule string) string {
	switch {
	case rule == "":
		return ""
	case strings.HasPrefix(rule, "rules["):
		return " (" + rule + " of its Site)"
	}
	return " (" + rule + ")"
}

// openGroups returns the groups that carry a site's requests and that it does not block.
func openGroups(row *client.ActivityRow) []client.GroupActivity {
	return slices.DeleteFunc(slices.Clone(row.Groups), func(g client.GroupActivity) bool {
		return g.Requests == 0 || slices.ContainsFunc(row.BlockedGroups, func(b client.BlockedGroup) bool { return b.Namespace+"/"+b.Group == g.Group })
	})
}

func (t topTable) blockedNames(row *client.ActivityRow) string {
	first := row.BlockedGroups[0]
	kind, name := t.groupName(first.Namespace + "/" + first.Group)
	if more := len(row.BlockedGroups) - 1; more > 0 {
		return fmt.Sprintf("the %s %s and %s", kind, name, counted(more, "more group", "more groups"))
	}
	return "the " + kind + " " + name
}

// groupName splits namespace/kind/name.
func (t topTable) groupName(group string) (kind, name string) {
	parts := strings.SplitN(group, "/", 3)
	if len(parts) < 3 {
		return "group", group
	}
	return parts[1], t.shorten(parts[0] + "/" + parts[2])
}

func cooldownFinding(row *client.ActivityRow) string {
	if row.ExitsInCooldown == 0 {
		return ""
	}
	return counted(row.ExitsInCooldown, "exit is", "exits are") + " in cooldown"
}

func paceFinding(row *client.ActivityRow) string {
	var rates []string
	for _, p := range row.Pacing {
		if p.Total != "" {
			rates = append(rates, "a stated "+p.Total+" in total")
		}
		if p.PerExit != "" {
			rates = append(rates, "a stated "+p.PerExit+" per exit")
		}
		if learnedApplies(p) {
			rates = append(rates, "a learned "+p.LearnedPerExit+" per exit")
		}
	}
	switch {
	case len(rates) > 0:
		return "paced at " + strings.Join(rates, " and ")
	case row.Inspected != nil && row.Inspected.RateLimitedShare > 0:
		return shareText(row.Inspected.RateLimitedShare) + " of the tries are rate limited"
	}
	return ""
}

// learnedApplies is false once a learned rate has grown beyond the stated one, which then limits the site.
func learnedApplies(p client.PacedTarget) bool {
	learned, err := site.ParseRate(p.LearnedPerExit)
	if err != nil {
		return false
	}
	for _, text := range []string{p.PerExit, p.Total} {
		if stated, err := site.ParseRate(text); err == nil && stated.PerSecond() <= learned.PerSecond() {
			return false
		}
	}
	return true
}

// tierFinding names the busiest group of the highest tier in use, if the site has moved up to it or it is a vendor.
func (t topTable) tierFinding(row *client.ActivityRow) string {
	open := openGroups(row)
	if len(open) == 0 {
		return ""
	}
	top := slices.MaxFunc(open, func(a, b client.GroupActivity) int { return a.Tier - b.Tier })
	kind, name := t.groupName(top.Group)
	if top.Rotating {
		kind = "vendor"
	}
	lower := slices.ContainsFunc(row.Groups, func(g client.GroupActivity) bool { return g.Tier < top.Tier })
	share := shareText(float64(top.Requests) / float64(max(row.Requests, 1)))
	switch {
	case lower || top.Tier > 0 && len(row.BlockedGroups)+row.ExitsInCooldown > 0:
		return fmt.Sprintf("%s of the requests have moved up to tier %d, the %s %s", share, top.Tier, kind, name)
	case top.Rotating:
		return fmt.Sprintf("%s of the requests use the vendor %s", share, name)
	}
	return ""
}

// unservedFinding counts the requests that no group has carried.
func unservedFinding(row *client.ActivityRow) string {
	const mostListed = 8
	unserved := row.Requests
	for _, g := range row.Groups {
		unserved -= g.Requests
	}
	if unserved <= 0 || len(row.Groups) >= mostListed {
		return ""
	}
	return counted(int(unserved), "request", "requests") + " got no proxy (epx requests --result failed says why)"
}

// shareText shows 0% and 100% only for none and all.
func shareText(share float64) string {
	switch {
	case share > 0 && share < 0.01:
		return "<1%"
	case share > 0.99 && share < 1:
		return "99%"
	}
	return fmt.Sprintf("%.0f%%", math.Round(share*100))
}
