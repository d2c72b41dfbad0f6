package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Standings puts the API's standings of exits into words. The zero value knows no site.
type Standings struct {
	client.Standings
	bySite map[string]client.SiteStanding
	// stops has, by target, one standing for each Budget.
	stops map[string][]*client.ProxyStanding
	// hasMaxTier has the targets from which a Site keeps a proxy.
	hasMaxTier map[string]bool
	shorten    func(string) string
}

// NewStandings indexes all. shorten is as in Describe.
func NewStandings(all client.Standings, shorten func(string) string) Standings {
	s := Standings{
		Standings: all, shorten: shorten, hasMaxTier: map[string]bool{},
		bySite: make(map[string]client.SiteStanding, len(all.Sites)), stops: map[string][]*client.ProxyStanding{},
	}
	for _, site := range all.Sites {
		s.bySite[site.Target] = site
	}
	for i := range all.Proxies {
		p := &all.Proxies[i]
		if p.Cause == string(gatewayapi.SkipsForTier) {
			s.hasMaxTier[p.Target] = true
		}
		isSame := func(other *client.ProxyStanding) bool { return other.Budget == p.Budget }
		if p.Budget != "" && !p.OpenToOthers && !slices.ContainsFunc(s.stops[p.Target], isSame) {
			s.stops[p.Target] = append(s.stops[p.Target], p)
		}
	}
	return s
}

// Site returns the counts for host. It reports false if s is the zero value.
func (s Standings) Site(host string) (_ client.SiteStanding, isKnown bool) {
	if site, isListed := s.bySite[host]; isListed {
		return site, true
	}
	site, isKnown := s.bySite[""]
	site.Target, site.Unchecked = host, true
	return site, isKnown
}

// AfterBlocks returns the standings that the gateways have concluded from traffic, which a user can lift.
func (s Standings) AfterBlocks() []client.ProxyStanding {
	return slices.DeleteFunc(slices.Clone(s.Proxies), func(p client.ProxyStanding) bool {
		return p.Standing == client.StandingExcluded
	})
}

// Count counts the entries of Proxies with that standing.
func (s Standings) Count(standing string) (n int) {
	for i := range s.Proxies {
		if s.Proxies[i].Standing == standing {
			n++
		}
	}
	return n
}

// Reasons says why host cannot use all exits, such as "2 exits are in cooldown". It is empty if it can.
func (s Standings) Reasons(host string) string {
	site, _ := s.Site(host)
	var clauses []string
	if site.InCooldown > 0 {
		clause := counted(site.InCooldown, "exit is", "exits are") + " in cooldown"
		if everywhere := s.bySite[""].InCooldown; everywhere >= site.InCooldown && host != "" {
			clause += " for all sites"
		}
		clauses = append(clauses, clause)
	}
	if site.LastChoices > 0 {
		clauses = append(clauses, counted(site.LastChoices, "exit is a last choice", "exits are last choices"))
	}
	if site.Excluded > 0 {
		clauses = append(clauses, counted(site.Excluded, "exit is ", "exits are ")+s.exclusion(host))
	}
	return strings.Join(clauses, ", and ")
}

func (s Standings) exclusion(host string) string {
	var causes []string
	for _, p := range slices.Concat(s.stops[host], s.stops[""]) {
		causes = append(causes, BudgetStop(p, s.shorten))
	}
	if s.hasMaxTier[host] {
		causes = append(causes, "above the Site’s maxTier")
	}
	return strings.Join(slices.Compact(causes), " or ")
}

// Sentence says how many exits host can use, and why no more. It is empty if host can use all.
func (s Standings) Sentence(host string) string {
	site, _ := s.Site(host)
	if site.Usable == site.Exits {
		return ""
	}
	return fmt.Sprintf("%s can use %d of %s: %s", cmp.Or(host, "every site"), site.Usable,
		counted(site.Exits, "exit", "exits"), s.Reasons(host))
}

// Unchecked says how many sites may have more exits in cooldown than s shows, or is empty.
func (s Standings) Unchecked() string {
	n := 0
	for _, site := range s.Sites {
		if site.Unchecked && site.Target != "" {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	return "No gateway has examined the exits of " + counted(n, "site", "sites") + "; epx get cooldowns --target HOST asks about one"
}

// BudgetStop names the Budget of p and whom it stops, in words that can follow "is".
func BudgetStop(p *client.ProxyStanding, shorten func(string) string) string {
	const mostNamed = 3
	switch whom := p.Principals; {
	case strings.HasSuffix(p.Budget, "/"+budget.RunName):
		return "stopped by " + budget.RunName
	case len(whom) == 0:
		return "stopped for everybody by the Budget " + shorten(p.Budget)
	case len(whom) > mostNamed:
		return fmt.Sprintf("stopped for %s and %d more by the Budget %s",
			strings.Join(whom[:mostNamed], ", "), len(whom)-mostNamed, shorten(p.Budget))
	default:
		return "stopped for " + strings.Join(whom, ", ") + " by the Budget " + shorten(p.Budget)
	}
}

// StandingInWords is for a value of client.ProxyStanding.Standing.
func StandingInWords(standing string) string { return strings.ReplaceAll(standing, "_", " ") }
