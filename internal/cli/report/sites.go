package report

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// sampledSites bounds the busiest sites among which trouble is looked for.
const sampledSites = 1000

// mostSites bounds the sites whose behaviour a command prints.
const mostSites = 10

// TroubledSites are those with a finding, with requests that wait for more than their turn, with a
// group that is used up, with a session that has moved, or with a Site that needs inspection. Those
// that need attention come first, and then the busiest.
type TroubledSites []diagnosis.Site

// ReadTroubledSites reads the recent activity. It leaves out what concerns only other namespaces,
// unless namespace is empty.
func ReadTroubledSites(
	ctx context.Context, c *client.Client, namespace string, shorten func(string) string,
) (TroubledSites, error) {
	activity, err := c.Activity(ctx, client.ActivityQuery{Limit: sampledSites})
	if err != nil {
		return nil, err
	}

	var urgent, others, uninspected TroubledSites
	for _, row := range activity.Rows {
		row = diagnosis.InNamespace(row, namespace)
		if !diagnosis.InTrouble(&row) {
			continue
		}

		switch site := diagnosis.Describe(&row, shorten); {
		case site.NeedsAttention():
			urgent = append(urgent, site)
		case site.OnlyUninspected(): // Under a Site for every host, these could hide the others.
			uninspected = append(uninspected, site)
		default:
			others = append(others, site)
		}
	}
	return slices.Concat(urgent, others, uninspected), nil
}

// Problems names the first few sites that need attention.
func (sites TroubledSites) Problems() (problems []attention.Item) {
	for _, site := range sites[:min(len(sites), mostNamed)] {
		if !site.NeedsAttention() {
			continue
		}

		// The text goes to the webhook, so it has neither a page's title nor the command, which
		// quotes the page.
		text := site.WithoutPageText().Sentence()
		if len(site.Warnings) > 0 {
			text += "; epx status shows the remedy under Sites"
		}
		problems = append(problems, aboutObject(attention.Site, site.Host, site.Alert.Subject, text))
	}
	return problems
}

// Write describes the first few sites, with the remedies for that kind of installation.
func (sites TroubledSites) Write(w io.Writer, in diagnosis.Installation) {
	if len(sites) == 0 {
		return
	}

	fmt.Fprintln(w, "\nSites:")
	for _, site := range sites[:min(len(sites), mostSites)] {
		fmt.Fprintln(w, "  "+output.Printable(site.Sentence(), ""))
		if site.Evidence != "" {
			fmt.Fprintln(w, "    "+output.Printable(site.Evidence, ""))
		}
		for _, warning := range site.Warnings {
			WriteRemedy(w, "    ", warning.Remedy(in))
		}
	}

	if more := len(sites) - mostSites; more > 0 {
		fmt.Fprintln(w, "  "+output.Counted(more, "more site is", "more sites are"), "listed by epx top")
	}
}

// Slowdown returns that of the first site that has one, or nil.
func (sites TroubledSites) Slowdown() *diagnosis.Slowdown {
	for _, site := range sites {
		if site.Slowdown != nil {
			return site.Slowdown
		}
	}
	return nil
}

// WriteRemedy gives the command a line of its own, so that it can be copied.
func WriteRemedy(w io.Writer, indent string, r diagnosis.Remedy) {
	fmt.Fprintln(w, indent+output.Printable(r.Text, ""))
	if r.Command != "" {
		fmt.Fprintln(w, indent+"  "+output.Printable(r.Command, ""))
	}
}

// WriteSharedLimits suggests a Site for each of the first few findings with that conclusion. Each
// sentence follows prefix, and its remedy is indented further.
func WriteSharedLimits(w io.Writer, prefix string, findings []client.SiteFinding, in diagnosis.Installation) {
	limits := diagnosis.SharedLimits(findings)
	for _, limit := range limits[:min(len(limits), mostNamed)] {
		fmt.Fprintln(w, prefix+output.Printable(limit.Sentence(), ""))
		WriteRemedy(w, "     ", limit.Remedy(in))
	}
}

// beyondProblems leaves out the sites about which Problems says everything.
func (sites TroubledSites) beyondProblems() TroubledSites {
	named := len(sites.Problems())
	withRemedy := slices.DeleteFunc(slices.Clone(sites[:named]), func(s diagnosis.Site) bool {
		return len(s.Warnings) == 0
	})
	return append(withRemedy, sites[named:]...)
}

func (sites TroubledSites) has(host string) bool {
	return slices.ContainsFunc(sites, func(s diagnosis.Site) bool { return s.Host == host })
}

func (sites TroubledSites) bypassesBlocks(host string) bool {
	return slices.ContainsFunc(sites, func(s diagnosis.Site) bool { return s.Host == host && s.BypassesBlocks })
}

// readSiteStatus returns lists that are not nil, so that they are [] in JSON.
func readSiteStatus(ctx context.Context, c *client.Client, namespace string) (client.SiteStatus, error) {
	s, err := c.SiteStatus(ctx)
	findings := slices.DeleteFunc(s.Findings, func(f client.SiteFinding) bool {
		return namespace != "" && f.Namespace != namespace
	})
	proxies := slices.DeleteFunc(s.ProxyFindings, func(f client.ProxyFinding) bool {
		return namespace != "" && f.Namespace != namespace
	})
	return client.SiteStatus{
		Findings:      append([]client.SiteFinding{}, findings...),
		Waiting:       append([]client.WaitingRequests{}, s.Waiting...),
		ProxyFindings: append([]client.ProxyFinding{}, proxies...),
		SessionMoves:  s.SessionMoves,
	}, err
}
