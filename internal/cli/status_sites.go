package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostSites bounds the sites whose behaviour a command prints.
const mostSites = 10

// troubledSites are those with a finding, with requests that wait for more than their turn, or with a group that is used up. Those that
// need attention come first, and then the busiest.
type troubledSites []diagnosis.Site

// readTroubledSites returns none if the operator is too old. It leaves out what concerns only other namespaces, unless namespace is empty.
func readTroubledSites(ctx context.Context, c *client.Client, namespace string, shorten func(string) string) (troubledSites, error) {
	activity, err := c.Activity(ctx, client.ActivityQuery{Limit: topSampleRows})
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return nil, err
	}
	var urgent, others troubledSites
	for _, row := range activity.Rows {
		row = diagnosis.InNamespace(row, namespace)
		if !diagnosis.InTrouble(&row) {
			continue
		}
		if site := diagnosis.Describe(&row, shorten); site.NeedsAttention() {
			urgent = append(urgent, site)
		} else {
			others = append(others, site)
		}
	}
	return append(urgent, others...), nil
}

// problems names the first few sites that need attention.
func (sites troubledSites) problems() (problems []attention.Item) {
	for _, site := range sites[:min(len(sites), mostNamed)] {
		switch {
		case len(site.Warnings) > 0: // A notification cannot carry the command, because its markup is replaced.
			text := site.Sentence() + "; epx status shows the remedy under Sites"
			problems = append(problems, aboutSite(site.Host, "the warning about the pages of "+site.Host, text)...)
		case site.Stalled:
			problems = append(problems, aboutSite(site.Host, "the stalled crawl of "+site.Host+", which has resumed or has no more requests", site.Sentence())...)
		case site.ClientsLeave:
			problems = append(problems, aboutSite(site.Host, "the clients that timed out in the queue for "+site.Host, site.Sentence())...)
		}
	}
	return problems
}

// beyondProblems leaves out the sites about which problems says everything.
func (sites troubledSites) beyondProblems() troubledSites {
	named := len(sites.problems())
	withRemedy := slices.DeleteFunc(slices.Clone(sites[:named]), func(s diagnosis.Site) bool { return len(s.Warnings) == 0 })
	return append(withRemedy, sites[named:]...)
}

func (sites troubledSites) has(host string) bool {
	return slices.ContainsFunc(sites, func(s diagnosis.Site) bool { return s.Host == host })
}

func (sites troubledSites) write(w io.Writer, in diagnosis.Installation) {
	if len(sites) == 0 {
		return
	}
	fmt.Fprintln(w, "\nSites:")
	for _, site := range sites[:min(len(sites), mostSites)] {
		fmt.Fprintln(w, "  "+printable(site.Sentence(), ""))
		if site.Evidence != "" {
			fmt.Fprintln(w, "    "+printable(site.Evidence, ""))
		}
		for _, warning := range site.Warnings {
			writeRemedy(w, "    ", warning.Remedy(in))
		}
	}
	if more := len(sites) - mostSites; more > 0 {
		fmt.Fprintln(w, "  "+counted(more, "more site is", "more sites are"), "listed by epx top")
	}
}

// writeRemedy gives the command a line of its own, so that it can be copied.
func writeRemedy(w io.Writer, indent string, r diagnosis.Remedy) {
	fmt.Fprintln(w, indent+printable(r.Text, ""))
	if r.Command != "" {
		fmt.Fprintln(w, indent+"  "+printable(r.Command, ""))
	}
}

// readSiteStatus returns lists that are not nil, so that they are [] in JSON.
func readSiteStatus(ctx context.Context, c *client.Client, namespace string) (client.SiteStatus, error) {
	s, err := c.SiteStatus(ctx)
	findings := slices.DeleteFunc(s.Findings, func(f client.SiteFinding) bool { return namespace != "" && f.Namespace != namespace })
	proxies := slices.DeleteFunc(s.ProxyFindings, func(f client.ProxyFinding) bool { return namespace != "" && f.Namespace != namespace })
	return client.SiteStatus{
		Findings:      append([]client.SiteFinding{}, findings...),
		Waiting:       append([]client.WaitingRequests{}, s.Waiting...),
		ProxyFindings: append([]client.ProxyFinding{}, proxies...),
	}, err
}
