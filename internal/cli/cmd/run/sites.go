package run

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostNamedAddresses bounds the refused addresses in one line. The document has all of them.
const mostNamedAddresses = 10

// summarizeSites gives each troubled site one cause and one action, and names the refused addresses.
func summarizeSites(w io.Writer, sites report.TroubledSites, d *summary.Document, lost losses.List, in diagnosis.Installation) {
	sites = slices.DeleteFunc(sites, func(s diagnosis.Site) bool { return s.Verdict.Cause == "" })
	for _, site := range sites[:min(len(sites), mostSummarizedSites)] {
		remedy := site.Verdict.Remedy(in, diagnosis.Ending{
			ConfirmedRate: confirmedRate(d.Learned, site.Host),
			LostNothing:   d.Inspected && !d.Incomplete && !mayHaveLost(lost, site.Host),
		})
		fmt.Fprintln(w, "epx:", output.Printable(remedy.Text, ""))
		if remedy.Command != "" {
			fmt.Fprintln(w, "epx:  ", output.Printable(remedy.Command, ""))
		}
	}
	if more := len(sites) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(w, "epx:", output.Counted(more, "more site has", "more sites have"), "limited, banned or failed")
	}

	refusing := slices.DeleteFunc(slices.Clone(d.Learned), func(s client.RememberedSite) bool { return len(s.Refused) == 0 })
	for _, site := range refusing[:min(len(refusing), mostSummarizedSites)] {
		fmt.Fprintln(w, "epx:", output.Printable(describeRefused(&site), ""))
	}
	if more := len(refusing) - mostSummarizedSites; more > 0 {
		fmt.Fprintln(w, "epx:", output.Counted(more, "more site has", "more sites have"), "blocked addresses")
	}
}

// mayHaveLost also holds if some losses have no known URL.
func mayHaveLost(lost losses.List, host string) bool {
	return lost.Unlisted > 0 || slices.ContainsFunc(lost.URLs, func(loss losses.Loss) bool {
		u, err := url.Parse(publicPart(loss.URL))
		return err != nil || u.Host == "" || message.CanonicalHost(u.Hostname()) == host
	})
}

func confirmedRate(learned []client.RememberedSite, host string) string {
	for _, site := range learned {
		if site.Target == host && site.RatePerExit != "" {
			return site.RatePerExit
		}
	}
	return ""
}

func describeRefused(site *client.RememberedSite) string {
	var addresses []string
	for _, p := range site.Refused[:min(len(site.Refused), mostNamedAddresses)] {
		addresses = append(addresses, describeAddress(p))
	}
	slices.Sort(addresses)

	line := fmt.Sprintf("%s has blocked %s: %s",
		site.Target, output.Counted(len(site.Refused), "address", "addresses"), strings.Join(addresses, ", "))
	if more := len(site.Refused) - mostNamedAddresses; more > 0 {
		line += fmt.Sprintf(" and %d more, which -o json lists", more)
	}
	return line
}

// describeAddress returns the address by which a vendor knows the proxy, and the one that the site
// has seen if that is another. A proxy that its pool has replaced has only its name left.
func describeAddress(p client.RefusedProxy) string {
	host, _, _ := net.SplitHostPort(p.Address)
	if p.Address == "" || p.ExitAddress == "" || p.ExitAddress == host {
		return cmp.Or(p.Address, p.Proxy)
	}
	return p.Address + " (exit " + p.ExitAddress + ")"
}

func describeVendorErrors(w io.Writer, seen runapi.VendorErrors) {
	if seen.Count == 0 {
		return
	}
	line := output.Counted(int(seen.Count), "try has", "tries have") + " got an error from a proxy, and not from a site"
	if seen.Status != 0 {
		line += fmt.Sprintf(", such as %d", seen.Status)
	}
	fmt.Fprintln(w, "epx:", line)
}
