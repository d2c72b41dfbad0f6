package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// conclusions puts the gateways' findings into words, the gravest first. Of equal ones in several
// namespaces, the one with the latest stated end counts, or else the oldest.
func (d describer) conclusions() (clauses []clause) {
	findings := slices.SortedFunc(slices.Values(d.row.Findings), func(a, b client.SiteFinding) int {
		return cmp.Or(cmp.Compare(rowOf(a), rowOf(b)), cmp.Compare(a.Conclusion, b.Conclusion),
			cmp.Compare(b.EndsInSeconds, a.EndsInSeconds), cmp.Compare(b.Seconds, a.Seconds))
	})

	type kind struct {
		conclusion, section string
		login               bool
	}

	said := map[kind]bool{}
	for _, f := range findings {
		if k := (kind{f.Conclusion, f.Section, f.Login}); !said[k] && !d.outdated(f) && !isAboutPlatform(f) {
			said[k] = true
			clauses = append(clauses, d.conclusion(f))
		}
	}
	return clauses
}

// conclusionNames leaves out a test that is still under way.
func (d describer) conclusionNames() (names []string) {
	for _, f := range d.row.Findings {
		if !IsUndecided(f) {
			names = append(names, f.Conclusion+f.Section+f.Platform)
		}
	}

	for _, g := range d.row.BlockedGroups {
		names = append(names, "blocks "+g.Namespace+"/"+g.Group)
	}
	for _, g := range d.row.BannedGroups {
		names = append(names, "has banned "+g)
	}
	return names
}

// outdated reports whether another gateway or namespace has since seen the end of what f describes.
func (d describer) outdated(f client.SiteFinding) bool {
	return slices.ContainsFunc(d.row.Findings, func(other client.SiteFinding) bool {
		return string(meaningOf(other).ends) == f.Conclusion && other.Seconds < f.Seconds
	})
}

// conclusion is empty for a finding that has a line of its own.
func (d describer) conclusion(f client.SiteFinding) clause {
	switch m := meaningOf(f); {
	case f.ForbiddenPath != "":
		return mayBeForbidden(f)
	case !m.ownLine:
		return m.words(d, f)
	}
	return clause{}
}

// ownLine returns the words of a finding that has a line of its own.
func ownLine(f client.SiteFinding) string {
	return meaningOf(f).words(describer{row: &client.ActivityRow{}}, f).claim
}

// phrase puts a finding into words.
type phrase func(describer, client.SiteFinding) clause

func say(claim wording) phrase { return sayWithAside(claim, wording{}) }

// sayWithAside fills in the {sign}, {span}, {exits} and {bans} of claim.
func sayWithAside(claim, aside wording) phrase {
	return func(d describer, f client.SiteFinding) clause {
		c := confidenceOf(f)
		return clause{
			claim.say(c, "{sign}", signOf(f), "{span}", span(f.Seconds),
				"{exits}", exitsOf(f), "{bans}", cmp.Or(d.pagesPerBan(), "bans addresses")),
			aside.say(c),
		}
	}
}

func signOf(f client.SiteFinding) string { return forSection(f.Section) + note(f.Sign) }

func exitsOf(f client.SiteFinding) string {
	if f.PausedExits <= 0 {
		return "some exits"
	}
	return counted(f.PausedExits, "exit", "exits")
}

func rejectsClient(_ describer, f client.SiteFinding) clause {
	if f.Sign == site.OnlyHTTP2.Name {
		return clause{claim: "speaks only HTTP/2, so inspected requests need " + mirror}
	}
	return clause{claim: "challenges the crawler itself" + signOf(f) + ", so other exits do not help"}
}

// mayBeForbidden names all causes of a run of refused URLs.
func mayBeForbidden(f client.SiteFinding) clause {
	refused := "has blocked several URLs below " + f.ForbiddenPath + note(f.Sign)
	if f.Login {
		return clause{refused, ", so they may be forbidden, or the login may have expired or met a rate limit"}
	}
	return clause{refused, ", so they may be forbidden or missing, or the exits may be banned or limited"}
}

// probableBanAfter is from when on a refusal is called a probable ban. Most limits end sooner.
const probableBanAfter = time.Minute

// undecidedBlocks adds what blocks that have lasted so long mean.
func undecidedBlocks(_ describer, f client.SiteFinding) clause {
	blocks := "has blocked " + exitsOf(f) + " for " + span(f.Seconds) + signOf(f)
	if f.Seconds >= probableBanAfter.Seconds() {
		return clause{claim: blocks + ", so it has probably banned those addresses"}
	}
	return clause{blocks, ", and the gateway tests whether that lasts"}
}
