package compare

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// explain puts the finding into words.
func (r *Report) explain(q Question) {
	r.Rules = r.matchedRules()
	r.Notes = r.notes(q)
	found := r.having(r.Finding)
	requests := []string{"epx", "requests", "--site", q.Host}
	switch r.Finding {
	case Works:
		r.Message = fmt.Sprintf("%s works through %s, with the status %s.",
			q.URL, q.names(found), statuses(found, Response.isPage))
		r.Next = step("A few requests do not provoke a limit or a ban, and a captcha counts as a page without a rule. See how the crawl fares",
			requests...)
	case NoPage:
		r.explainNoPage(q, found)
	case InCooldown:
		r.Message = fmt.Sprintf("%s is served now, but exits of %s are in cooldown after a ban, so the crawl cannot use them. "+
			"The ban has ended, or applies only to other pages.", q.URL, q.names(found))
		r.Next = step("Compare a URL that was blocked. If that is served too, end the cooldowns",
			"epx", "unban", "--target", q.Host)
	case BlocksSomeExits:
		r.Message = fmt.Sprintf("%s bans by address: it blocks some exits of %s, but not all.", q.Host, q.names(found))
		r.Next = step("With inspection, the gateway retries through the other exits and bans the blocked ones. Check that the crawl's requests end well",
			requests...)
	case BlocksGroup:
		r.explainBlockedGroups(q, found)
	case BlocksEveryone:
		r.explainTotalBlock(q)
	case ForbidsURL:
		g := &found[0]
		r.Message = fmt.Sprintf("%s probably forbids only this URL: no exit gets it, but %s works through the same exits. "+
			"If it serves that page to banned addresses too, these may be banned instead.", q.Host, g.controlPath())
		r.Next = q.setInSite(g, "Leave the URL out of the crawl, or save its retries",
			"a rule with the result ok", "--forbidden-path", pathOf(q.URL))
		if !slices.ContainsFunc(g.responses(), func(r Response) bool { return r.Rule == "status 403" }) {
			r.Next = step("Leave the URL out of the crawl, and check whether other pages are blocked", requests...)
		}
	case RateLimited:
		r.Message = fmt.Sprintf("%s limits the rate of requests through %s. It has banned no exit that was tried.",
			q.Host, q.names(found))
		r.Message += explainScope(found)
		r.Next = q.stateRate(&found[0])
	case BlocksHandshake:
		r.explainHandshake(q, found)
	case NoResponse:
		r.Message = fmt.Sprintf("No request for %s got a response that shows whether it is blocked.", q.URL)
		r.Next = q.afterFailure(found)
	}
}

func (r *Report) explainHandshake(q Question, found []Group) {
	g := &found[0]
	cause := "blocks only the gateway's handshake"
	if slices.ContainsFunc(g.responses(), Response.needsHTTP2) {
		cause = "speaks only HTTP/2"
	}
	r.Message = fmt.Sprintf("%s %s: through %s, it serves the URL without inspection, and not with it.",
		q.Host, cause, q.names(found))

	mirrored := func(matches func(Response) bool) bool {
		return slices.ContainsFunc(g.Exits, func(e Exit) bool { return matches(e.Mirrored) })
	}
	r.Next = q.setInSite(g, "Leave the handshake to the crawler", "spec.passthrough", "--passthrough")

	switch {
	case g.mirrors():
		r.Message += " The mirror of its Site does not help."
		r.Next = q.editSite(g, "Leave the handshake to the crawler", "spec.passthrough instead of spec.mirror")
	case mirrored(func(m Response) bool { return m.Result == site.OK }):
		r.Message += " With mirror, inspection works."
		r.Next = q.setInSite(g, "Show the site the crawler's own handshake and HTTP/2", "spec.mirror", "--mirror")
	case mirrored(Response.refused):
		r.Message += " It refuses mirrored requests too."
	}
}

// stateRate suggests a rate a little below the learned one, or a cautious total if none has been
// learned.
func (q Question) stateRate(g *Group) Step {
	if g.learned() == 0 {
		return q.setInSite(g,
			"With inspection, the gateway learns the rate and epx top shows it. To stay below it, state your own",
			"spec.rateLimit", "--rate", "1/s")
	}
	if g.Scope == InTotal {
		return step("The gateway keeps to the limit by itself. To stay below it, give the Site a total rate that is lower than PAGES/S in",
			"epx", "top")
	}

	const margin = 0.9
	rate := site.RateOf(margin * g.learned()).String()
	return q.setInSite(g, "The gateway keeps to the limit by itself. To stay below it, state a rate of "+rate,
		"spec.rateLimit.perExit", "--rate-per-exit", rate)
}

// explainScope returns a further sentence if a Burst has shown what the limit counts.
func explainScope(limited []Group) string {
	for _, g := range limited {
		switch g.Scope {
		case PerAddress:
			return fmt.Sprintf(" The limit is per address, so more exits help: one exit alone had %d of %d quick requests limited.",
				g.Burst.RateLimited, burstRequests)
		case InTotal:
			return fmt.Sprintf(" The limit seems to be for all addresses together, so more exits are unlikely to help: one exit alone got %d quick requests through, at %.0f a second.",
				g.Burst.OK, g.Burst.PerSecond)
		}
	}
	return ""
}

func (r *Report) explainTotalBlock(q Question) {
	r.Message = fmt.Sprintf("%s blocks every exit that was tried, of %s.", q.Host, q.names(r.Groups))
	usedUp := slices.DeleteFunc(slices.Clone(r.Groups), func(g Group) bool { return !g.usedUp() })
	if len(usedUp) > 0 {
		r.Message += fmt.Sprintf(" Every exit of %s was already in cooldown after a ban, so no unused address could be tried. "+
			"If the site bans an address after some pages, more addresses or a lower rate help.", q.names(usedUp))
		r.Next = step("See how many pages the exits got before their bans", "epx", "usage", "--by", "site")
		return
	}

	r.Message += " It may have banned these addresses earlier, and then new addresses help. " +
		"It may also refuse these networks or the request itself, and then they do not."
	if q.TLS && !q.Served && slices.ContainsFunc(r.Groups, func(g Group) bool { return !g.mirrors() }) {
		r.Message += " If it serves your crawler through a tunnel, it checks the handshake, and inspection needs --mirror."
	}
	r.Next = step("Try your crawler's own client and headers. If that is blocked too, try an unused address, and then another network",
		"epx", "run", "--", "curl", "-i", q.URL)
}

func (r *Report) explainBlockedGroups(q Question, blocked []Group) {
	r.Message = fmt.Sprintf("%s blocks %s", q.Host, q.names(blocked))
	serving := slices.DeleteFunc(slices.Clone(r.Groups), func(g Group) bool { return !g.serves() })
	untested := r.having(NoResponse)
	switch {
	case len(serving) > 0:
		r.Message += fmt.Sprintf(", but not %s.", q.names(serving))
		r.Next = step("With inspection, the gateway moves the site to the other groups that the crawl's selector allows. See what that costs",
			"epx", "usage", "--by", "site")
	case len(untested) > 0:
		r.Message += ". No other group could be tested."
		r.Next = q.afterFailure(untested)
	default:
		r.Message += ". The other proxies were not tried."
		r.Next = step("Compare other groups, without a selector or with another one",
			"epx", "doctor", "--compare", q.URL)
	}
}

func (q Question) afterFailure(groups []Group) Step {
	for _, g := range groups {
		switch code := g.failure().Error; {
		case g.Barred():
			return q.editSite(&g, "Allow the tier "+strconv.Itoa(g.Tier), "spec.maxTier")
		case code == "budget_exhausted":
			return step("Raise the Budget, or wait until it refills", "epx", "get", "budgets")
		case code == "rate_limited":
			return step("The crawl uses all of the site's rate. See its queue", "epx", "top")
		}
	}
	return step("Check each link from the API to the site", "epx", "doctor", q.URL)
}

// setInSite returns the step that gives the host a setting, which is field in a manifest and flag
// for epx create site.
func (q Question) setInSite(g *Group, purpose, field string, flag ...string) Step {
	// The Site for every other host would apply the setting to all of them.
	if g.spec != nil && !slices.Contains(g.spec.Hosts, site.AnyHost) {
		return q.editSite(g, purpose, field)
	}

	name := []string{q.Host}
	if !strings.Contains(q.Host, ".") || strings.ContainsAny(q.Host, ":_") {
		name = []string{"NAME", "--host", q.Host}
	}
	command := slices.Concat([]string{"epx", "create", "site"}, name, q.namespaceFlag(g), flag)
	return q.change(purpose, command)
}

func (q Question) editSite(g *Group, purpose, field string) Step {
	if file := q.Installation.File(v1alpha1.KindSite, g.Namespace, g.Site); file != "" {
		return step(fmt.Sprintf("%s: set %s in the Site %s in %s. Then check that it applies",
			purpose, field, g.Site, file), "epx", "get", "sites")
	}
	return q.change(fmt.Sprintf("%s: set %s in the Site", purpose, field),
		append([]string{"epx", "edit", "site", g.Site}, q.namespaceFlag(g)...))
}

// change returns the step for a command that changes a Site.
func (q Question) change(purpose string, command []string) Step {
	if q.Installation.Kind == diagnosis.Remote {
		purpose += ". Have the gateway's administrator run this"
	}
	return step(purpose, command...)
}

func (q Question) namespaceFlag(g *Group) []string {
	if g.Namespace == q.Home {
		return nil
	}
	return []string{"--namespace", g.Namespace}
}

func (r *Report) matchedRules() []string {
	rules := []string{}
	for _, g := range r.Groups {
		for _, response := range g.responses() {
			switch {
			case site.IsOwnRule(response.Rule) && g.Site != "":
				rules = append(rules, response.Rule+" of the Site "+g.Site)
			case response.Rule != "":
				rules = append(rules, response.Rule)
			}
		}
	}

	slices.Sort(rules)
	return slices.Compact(rules)
}

// notes returns what the finding leaves out about single groups.
func (r *Report) notes(q Question) []string {
	notes := []string{}
	for _, g := range r.Groups {
		name := q.names([]Group{g})
		if g.Finding == NoResponse {
			notes = append(notes, fmt.Sprintf("There is no result for %s: %s.", name, g.Reason))
		} else if failure := g.failure(); failure.Result == Failed {
			notes = append(notes, fmt.Sprintf("A request through %s failed: %s.", name, failure.Message))
		}

		if g.Blocked && g.serves() {
			notes = append(notes,
				fmt.Sprintf("The gateway skips %s until its next test request, or until epx unban --target %s.", name, q.Host))
		} else if g.Blocked {
			notes = append(notes,
				fmt.Sprintf("The gateway has found that the site blocks %s on other pages too.", name))
		}

		if g.LearnedRate != "" {
			notes = append(notes,
				fmt.Sprintf("After the site's rate limits, the gateway paces %s at a learned %s per exit.",
					name, g.LearnedRate))
		}

		if g.spec != nil && g.spec.RateLimit != (site.RateLimit{}) {
			notes = append(notes, fmt.Sprintf("The rateLimit of the Site %s paces %s.", g.Site, name))
		}
		if g.needsInspection() {
			notes = append(notes,
				fmt.Sprintf("Through %s, the site blocks epx's own connections, but not those of the gateway.", name))
		}

		if g.spec != nil && g.spec.Passthrough && q.TLS {
			notes = append(notes,
				fmt.Sprintf("The Site %s has passthrough, so nothing was inspected through %s.", g.Site, name))
		}
	}
	return notes
}

// names returns a phrase such as "the pool own and the proxy team/acme".
func (q Question) names(groups []Group) string {
	var names []string
	for _, g := range groups {
		kind, name, _ := strings.Cut(g.ID, "/")
		if g.Namespace != q.Home {
			name = g.Namespace + "/" + name
		}
		names = append(names, diagnosis.GroupInWords(kind, name))
	}

	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}

func pathOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "PATH"
	}
	return u.RequestURI()
}
