package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// conclusions puts the gateways' findings into words, the gravest first. Of equal ones in several
// namespaces, the one with the latest stated end counts, or else the oldest.
func (d describer) conclusions() (clauses []clause) {
	order := []gatewayapi.Conclusion{
		gatewayapi.Down, gatewayapi.RejectsClient, gatewayapi.Firewalls,
		gatewayapi.Bans, gatewayapi.Limits, gatewayapi.Failing,
		gatewayapi.Testing, gatewayapi.Recovered, gatewayapi.DeadLinks, gatewayapi.Forbids, gatewayapi.Errs,
		gatewayapi.ClientsLeave, gatewayapi.NoControl, gatewayapi.RejectsCA,
	}
	rank := func(f client.SiteFinding) int { return slices.Index(order, gatewayapi.Conclusion(f.Conclusion)) }
	findings := slices.SortedFunc(slices.Values(d.row.Findings), func(a, b client.SiteFinding) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Conclusion, b.Conclusion),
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
		if f.Conclusion != string(gatewayapi.Testing) {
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

// outdated reports whether f says that the site is down, although another gateway or namespace has
// since seen the site come back.
func (d describer) outdated(f client.SiteFinding) bool {
	return f.Conclusion == string(gatewayapi.Down) &&
		slices.ContainsFunc(d.row.Findings, func(other client.SiteFinding) bool {
			return other.Conclusion == string(gatewayapi.Recovered) && other.Seconds < f.Seconds
		})
}

func (d describer) conclusion(f client.SiteFinding) clause {
	c, sign := gatewayapi.Conclusion(f.Conclusion), forSection(f.Section)+note(f.Sign)
	exits := "some exits"
	if f.PausedExits > 0 {
		exits = counted(f.PausedExits, "exit", "exits")
	}

	switch words, hasWords := findingWords[c]; {
	case f.ForbiddenPath != "":
		return mayBeForbidden(f)
	case c == gatewayapi.Testing:
		return withOutlook("has refused "+exits+" for "+span(f.Seconds)+sign, f.Seconds)
	case hasWords:
		claim := words.claim.say(confidenceOf(f), "{sign}", sign, "{span}", span(f.Seconds),
			"{exits}", exits, "{bans}", cmp.Or(d.pagesPerBan(), "bans addresses"))
		return clause{claim, words.aside.say(confidenceOf(f))}
	}
	return clause{claim: d.plainConclusion(f, sign)}
}

// plainConclusion words a finding that needs no aside.
func (d describer) plainConclusion(f client.SiteFinding, sign string) string {
	switch gatewayapi.Conclusion(f.Conclusion) {
	case gatewayapi.Limits:
		return d.limit(f)
	case gatewayapi.ClientsLeave:
		return clientsLeave(f)
	case gatewayapi.RejectsCA:
		return rejectsCA(f)
	case gatewayapi.UnknownPage, gatewayapi.RuleMatchesAll: // Site.Warnings has them.
		return ""
	case gatewayapi.NeedsSession, gatewayapi.SplitLogin, gatewayapi.SharedLimit:
		// NeedsSession and SharedLimits describe them.
		return ""
	case gatewayapi.NeverServed:
		return "has served no page"
	case gatewayapi.DeadLinks:
		return "has refused signed links" + sign + " that may have expired"
	case gatewayapi.NoControl:
		return "has refused requests" + sign +
			", and the gateway has no page with which to find out why, so give its Site a controlPath that works without credentials and that no cache serves (epx create site --control-path)"
	case gatewayapi.RejectsClient:
		if f.Sign == site.OnlyHTTP2.Name {
			return "speaks only HTTP/2, so inspected requests need " + mirror
		}
		return "challenges the crawler itself" + sign + ", so other exits do not help"
	default:
		return "has the finding " + f.Conclusion + sign
	}
}

// mayBeForbidden names all causes of a run of refused URLs.
func mayBeForbidden(f client.SiteFinding) clause {
	refused := "has refused several URLs below " + f.ForbiddenPath + note(f.Sign)
	if f.Login {
		return clause{refused, ", so they may be forbidden, or the login may have expired or met a rate limit"}
	}
	return clause{refused, ", so they may be forbidden or missing, or the exits may be banned or limited"}
}

// probableBanAfter is from when on a refusal is called a probable ban. Most limits end sooner.
const probableBanAfter = time.Minute

// withOutlook adds what a refusal that has lasted so long means.
func withOutlook(refusal string, seconds float64) clause {
	if seconds >= probableBanAfter.Seconds() {
		return clause{claim: refusal + ", so it has probably banned those addresses"}
	}
	return clause{refusal, ", and the gateway tests whether that lasts"}
}

// concluded reports whether a gateway has come to one of those conclusions.
func (d describer) concluded(wanted ...gatewayapi.Conclusion) bool {
	return slices.ContainsFunc(d.row.Findings, func(f client.SiteFinding) bool {
		return slices.Contains(wanted, gatewayapi.Conclusion(f.Conclusion))
	})
}
