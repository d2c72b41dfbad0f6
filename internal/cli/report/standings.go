package report

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// readStandings reads how the sites treat the exits. cooldowns counts those of the operator.
func (s *Status) readStandings(ctx context.Context, in *factory.Installation, c *factory.API, cooldowns int) error {
	all, err := c.Standings(ctx, client.StandingsQuery{Namespace: in.Namespace()})
	if err != nil {
		return err
	}

	s.standings = diagnosis.NewStandings(all, in.Shorten)
	s.Cooldowns = cooldowns + s.standings.Count(client.StandingCooldown)
	s.LastChoices = s.standings.Count(client.StandingLastChoice)
	s.Exits = client.Standings{Proxies: all.Proxies, Sites: []client.SiteStanding{}}

	// A site that has lost only what every site has lost would repeat that entry.
	everywhere, _ := s.standings.Site("")
	for _, site := range all.Sites {
		if site.Usable < site.Exits && (site.Target == "" || site.Usable < everywhere.Usable) {
			s.Exits.Sites = append(s.Exits.Sites, site)
		}
	}
	slices.SortStableFunc(s.Exits.Sites, func(a, b client.SiteStanding) int { return a.Usable - b.Usable })
	return nil
}

func (s *Status) cooldownsLine() string {
	if s.LastChoices == 0 {
		return strconv.Itoa(s.Cooldowns)
	}
	return fmt.Sprintf("%d, and %s", s.Cooldowns, output.Counted(s.LastChoices, "last choice", "last choices"))
}

// printExits describes the first few sites that cannot use every exit.
func (s *Status) printExits(w io.Writer) {
	sites := s.Exits.Sites
	if len(sites) == 0 {
		return
	}

	fmt.Fprintln(w, "\nExits:")
	for _, site := range sites[:min(len(sites), mostSites)] {
		fmt.Fprintln(w, "  "+output.Printable(s.standings.Sentence(site.Target), ""))
	}
	if more := len(sites) - mostSites; more > 0 {
		fmt.Fprintln(w, "  "+output.Counted(more, "more site is", "more sites are"), "listed by epx get cooldowns")
	}
	if line := s.standings.Unchecked(); line != "" {
		fmt.Fprintln(w, "  "+line)
	}
}
