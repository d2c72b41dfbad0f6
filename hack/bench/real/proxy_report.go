//go:build linux

package main

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// The bounds of the rows with real proxies, in seconds.
const slowestDeadLink, mostRestartCost = 6, 3

// proxyResult is what the client has seen of one crawl through a real proxy.
type proxyResult struct {
	// deadHost and unknownName are the seconds of the slowest link to a dead host and to an unknown
	// name.
	deadHost, unknownName float64
	// restart is the seconds for which the proxy was down, and longestGap is the longest time
	// without a page.
	restart, longestGap float64
	pages, lost         int
	// summary is what epx run has printed.
	summary string
}

// countedPages returns the number of pages that the summary states, or -1.
func (r proxyResult) countedPages() int {
	found := regexp.MustCompile(`(\d+) pages?\b`).FindStringSubmatch(r.summary)
	if found == nil {
		return -1
	}
	n, _ := strconv.Atoi(found[1]) // The pattern allows only digits.
	return n
}

// siteFindings counts the lines of the summary that state a finding about the site, which has
// always worked.
func (r proxyResult) siteFindings() int { return strings.Count(r.summary, "epx: "+liveHost+" ") }

func (r proxyResult) figures() []figure {
	return []figure{
		{"dead_host_seconds", r.deadHost, 0, slowestDeadLink},
		{"unknown_name_seconds", r.unknownName, 0, slowestDeadLink},
		{"restart_cost_seconds", r.longestGap - r.restart, math.Inf(-1), mostRestartCost},
		{"lost", float64(r.lost), 0, 0},
		{"false_pages", float64(r.countedPages() - r.pages), 0, 0},
		{"site_blamed", float64(r.siteFindings()), 0, 0},
	}
}

// reportProxies prints the figures and a table of them. It returns an error if a row has missed a
// bound.
func reportProxies(crawls []*proxyCrawl) error {
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "# ROW\tDEAD HOST\tUNKNOWN NAME\tRESTART COST\tLOST\tFALSE PAGES\tSITE BLAMED\tMISSED")
	var failed []string
	for _, c := range crawls {
		fmt.Fprintf(table, "# %s\t", c.title())
		figures := c.result.figures()
		for _, f := range figures {
			harness.Print(c.title()+"_"+f.name, f.value)
			fmt.Fprintf(table, "%g\t", math.Round(10*f.value)/10)
		}
		missed := outOfBounds(figures)
		fmt.Fprintln(table, strings.Join(missed, "; "))
		if len(missed) > 0 {
			failed = append(failed, c.title())
		}
	}

	if err := table.Flush(); err != nil || len(failed) == 0 {
		return err
	}
	return fmt.Errorf("these crawls miss a bound: %s", strings.Join(failed, ", "))
}
