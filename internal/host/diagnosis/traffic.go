package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// rule names the rule behind the banned responses, unless a conclusion has its own sign.
func (d describer) rule() string {
	if len(d.row.Findings) > 0 {
		return ""
	}
	return note(d.seen.Rule)
}

// deadHost is for a site whose requests all fail, before a gateway has a finding about it.
func (d describer) deadHost() clause {
	if len(d.row.Rejections) == 0 || !gatewayapi.IsSitesSign(d.row.Rejections[0].Sign) {
		return clause{}
	}
	c := failsEveryRequest.evidence(d)
	return clause{
		claim: failsEveryRequest.say(c, "{sign}", note(d.row.Rejections[0].Sign)),
		aside: wording{hedged: ", unless the proxies do"}.say(c),
	}
}

func (d describer) blockedGroups() string {
	blocked := blockedBySite(d.row)
	if len(blocked) == 0 {
		return ""
	}

	names := d.groupNames(blocked[0].Namespace+"/"+blocked[0].Group, len(blocked))
	if d.hasNoOpenGroup() {
		return blocksGroups.about(d, "{groups}", "every address of "+names+d.rule()+", and no other proxy serves it")
	}
	return blocksGroups.about(d, "{groups}", names+d.rule())
}

const mirror = "mirror (epx run --mirror, or spec.mirror in a Site)"

// mayRefuseHandshake reports whether a site has served no page, and refuses the tries for which it
// sees the gateway's handshake.
func mayRefuseHandshake(row *client.ActivityRow) bool {
	const enough = 8 // two requests with all their tries
	seen := row.Inspected
	if seen == nil || seen.OK > 0 || !row.LastPageAt.IsZero() || seen.UnmirroredRefusals == 0 || incomplete(row) > 0 {
		return false
	}
	isExplained := describer{row: row}.isHidden(guessedHandshake)
	return len(blockedBySite(row)) > 0 || seen.UnmirroredRefusals >= enough && !isExplained
}

// bannedGroups leaves out those that are blocked too.
func (d describer) bannedGroups() string {
	banned := slices.DeleteFunc(slices.Clone(d.row.BannedGroups), d.blocks)
	if len(banned) == 0 {
		return ""
	}
	return "has banned every exit of " + d.groupNames(banned[0], len(banned))
}

func (d describer) blocks(group string) bool {
	return slices.ContainsFunc(d.row.BlockedGroups, func(b client.BlockedGroup) bool {
		return b.Namespace+"/"+b.Group == group
	})
}

// openGroups returns the groups that carry a site's requests and that it does not block.
func (d describer) openGroups() []client.GroupActivity {
	return slices.DeleteFunc(slices.Clone(d.row.Groups), func(g client.GroupActivity) bool {
		return g.Requests == 0 || d.blocks(g.Group)
	})
}

func (d describer) hasNoOpenGroup() bool { return len(d.openGroups()) == 0 && !BypassesBlocks(d.row) }

// bannablePages leaves out those of vendors, whose exits are replaced without a ban.
func (d describer) bannablePages() int64 {
	pages := d.seen.OK
	for _, g := range d.row.Groups {
		if g.Rotating {
			pages -= g.Requests
		}
	}
	return pages
}

func (d describer) pagesPerBan() string {
	if d.row.PagesPerBan <= 0 || len(blockedBySite(d.row)) > 0 {
		return ""
	}
	return "bans an exit about every " + counted(d.row.PagesPerBan, "page", "pages")
}

// banRate is for bans about which no gateway has a finding.
func (d describer) banRate() string {
	rate := d.pagesPerBan()
	if rate == "" || d.row.Bans == 0 || d.isHidden(banFrequency) {
		return ""
	}
	return rate + d.rule()
}

func (d describer) bans() string {
	switch {
	case d.row.Bans == 0 || len(blockedBySite(d.row)) > 0:
		return ""
	case d.banRate() != "":
		return counted(d.row.Bans, "ban", "bans")
	}
	return counted(d.row.Bans, "ban", "bans") + d.rule()
}

// blockedRequests says how many of the site's rejections reach the crawler. Without a finding or a
// ban, it also guesses their cause.
func (d describer) blockedRequests() []clause {
	seen := d.seen
	ended := func(requests int64, how string) string {
		if requests <= 0 {
			return ""
		}
		return Share(float64(requests)/float64(seen.OK+seen.Banned+seen.RateLimited+
			seen.ServerErrors+incomplete(d.row))) + " of the requests " + how
	}

	switch {
	case len(d.row.Findings) > 0 || seen.Forbidden+seen.ServerErrors > 0:
		var forbidden int64
		how := forbiddenShare.about(d)
		if how != "" {
			forbidden = seen.Forbidden
		}
		return claims(ended(forbidden, how), ended(seen.Banned-forbidden+seen.RateLimited, "end blocked"),
			ended(seen.ServerErrors, "end with a server error"))
	case d.row.Bans > 0 || len(blockedBySite(d.row)) > 0:
		return nil
	case seen.Banned > 0 && (d.bannablePages() <= 0 || d.row.ExitsInCooldown > 0):
		return claims(ended(seen.Banned, "end blocked"+d.rule()))
	case seen.Banned > 0:
		return claims(ended(seen.Banned, "end blocked"+d.rule()+" but no exit is banned, so those URLs are probably forbidden"))
	case seen.BannedShare > 0:
		return claims(Share(seen.BannedShare) + " of the tries are blocked" + d.rule() + " and sent again through another exit")
	}
	return nil
}

func (d describer) cooldowns() string {
	if d.row.ExitsInCooldown == 0 {
		return ""
	}
	return counted(d.row.ExitsInCooldown, "exit is", "exits are") + " in cooldown"
}

func (d describer) pace() string {
	var rates []string
	for _, p := range d.row.Pacing {
		if delay := CrawlDelay(p); delay != "" {
			rates = append(rates, "the Crawl-delay of "+delay+" in its robots.txt")
		}
		if p.Total != "" {
			rates = append(rates, "a stated "+p.Total+" in total")
		}
		if p.PerExit != "" {
			rates = append(rates, "a stated "+p.PerExit+" per exit")
		}

		if learned := LearnedRate(p); learned != "" {
			rates = append(rates,
				"a learned "+learned+" per exit"+forSection(cmp.Or(p.Platform, p.Section))+ownQueue(p))
		}
	}

	switch {
	case len(rates) > 0 && d.pacesOnlyTunnels():
		return "new tunnels are paced at " + strings.Join(rates, " and ")
	case len(rates) > 0:
		return "paced at " + strings.Join(rates, " and ")
	case d.seen.RateLimitedShare > 0 && len(d.row.Findings) == 0:
		return Share(d.seen.RateLimitedShare) + " of the tries are rate limited"
	}
	return ""
}

// ownQueue counts the queue of a section or a platform.
func ownQueue(p client.PacedTarget) string {
	if p.Section+p.Platform == "" || p.Waiting == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d queued)", p.Waiting)
}

// oneExit is for a crawl that a rate per exit holds back while it uses a single exit, which is
// usually because it has a single session.
func (d describer) oneExit() string {
	return needsMoreExits.about(d, "{proxy}", cmp.Or(d.row.OnlyProxyAddress, d.shorten(d.row.OnlyProxy)))
}

// CrawlDelay returns a time such as 2s, 1m30s or 24h. It is empty if there is none.
func CrawlDelay(p client.PacedTarget) string {
	if p.CrawlDelaySeconds <= 0 {
		return ""
	}
	text := time.Duration(p.CrawlDelaySeconds * float64(time.Second)).Round(time.Millisecond).String()
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(text)
}

func (d describer) refusals() string {
	if d.row.Refused == 0 {
		return ""
	}
	return counted(d.row.Refused, "request was", "requests were") + " refused by a Site, robots.txt or a token's hosts"
}

// LearnedRate returns a rate as PerSecond does. It is empty if there is none, or if it has grown
// beyond a stated one, which then limits the site.
func LearnedRate(p client.PacedTarget) string {
	learned, err := site.ParseRate(p.LearnedPerExit)
	if err != nil {
		return ""
	}

	for _, text := range []string{p.PerExit, p.Total} {
		if stated, err := site.ParseRate(text); err == nil && stated.PerSecond() <= learned.PerSecond() {
			return ""
		}
	}
	return PerSecond(p.LearnedPerExit)
}

// topGroup returns the busiest group of the highest tier in use. It is zero if there is none.
func (d describer) topGroup() client.GroupActivity {
	open := d.openGroups()
	if len(open) == 0 {
		return client.GroupActivity{}
	}
	return slices.MaxFunc(open, func(a, b client.GroupActivity) int { return a.Tier - b.Tier })
}

// carrier names a group that carries requests.
func (d describer) carrier(g client.GroupActivity) string {
	switch kind, name := GroupName(g.Group, d.shorten); {
	case !g.Rotating:
		return GroupInWords(kind, name)
	case kind == "proxy":
		return "the vendor " + name
	default: // The name is that of a list, and not that of a vendor.
		return "rotating proxies of " + GroupInWords(kind, name)
	}
}

// tier names the top group, if the site has moved up to it or it is a vendor.
func (d describer) tier() string {
	row, top := d.row, d.topGroup()
	if top.Requests == 0 {
		return ""
	}

	group := d.carrier(top)
	share := Share(float64(top.Requests) / float64(max(row.Requests, 1)))
	switch moved := movedUp.about(d, "{share}", share, "{tier}", strconv.Itoa(top.Tier), "{group}", group); {
	case moved != "":
		return moved
	case top.Rotating && top.Requests >= row.Requests:
		return "all requests use " + group
	case top.Rotating:
		return share + " of the requests use " + group
	}
	return ""
}

// seeFailedRequests is an aside, because it needs a running gateway.
const seeFailedRequests = " (epx requests --result failed says why)"

// unserved counts the requests that no group has carried.
func (d describer) unserved() clause {
	const mostListed = 8
	unserved := d.row.Requests
	for _, g := range d.row.Groups {
		unserved -= g.Requests
	}

	if unserved <= 0 || len(d.row.Groups) >= mostListed {
		return clause{}
	}
	failed := counted(unserved, "request", "requests") + " failed before a try"
	if d.row.BudgetRefusal != "" {
		return clause{claim: failed + note(d.row.BudgetRefusal)}
	}
	return clause{failed, seeFailedRequests}
}
