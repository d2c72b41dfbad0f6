//go:build linux

package main

import (
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// tally counts requests by their status or their exit.
type tally map[string]int

func (t tally) total() (n int) {
	for _, count := range t {
		n += count
	}
	return n
}

func (t tally) String() string {
	var parts []string
	for _, status := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprintf("%d × %s", t[status], strings.TrimSpace(status)))
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}

// result is what the crawler, the servers and the pool have seen of one crawl.
type result struct {
	// inWindow counts the pages that have arrived in the row's Window.
	pages, inWindow  int
	statuses         tally
	seconds, slowest float64
	// pageRate and searchRate are the pages a second of the row's two paths.
	pageRate, searchRate float64
	// requests and rejected come from the access log, which lacks the requests that a firewall or a
	// stopped server has rejected.
	requests                 int
	rejected, rejectedByExit tally
	firewalled               []string
	// members is empty for listed exits.
	members []epxup.Member
	// loop is nil if the row has no baseline.
	loop *loopResult
}

func (r result) bought() int { return max(0, len(r.members)-poolSize) }

// replacedInVain counts the replaced exits that were not banned. It also considers the exits that
// were bought, because a replacement can exist before the old exit begins to drain.
func (r result) replacedInVain(banned []string) (n int) {
	for _, member := range r.members {
		if member.Removed && !slices.Contains(banned, member.Address) {
			n++
		}
	}
	return max(n, r.bought()-len(banned))
}

// mostSeconds returns the bound on the time of a crawl. A retry loop that is still running has
// taken longer than the crawl, so it does not lower the bound.
func (r row) mostSeconds(loop *loopResult) float64 {
	if r.KeepUp && loop.Finished {
		return min(r.Bounds.Seconds, r.Margin.Times*loop.LastPage.Seconds()+r.Margin.Seconds)
	}
	return r.Bounds.Seconds
}

// figure is a measured value and its bounds.
type figure struct {
	name               string
	value, least, most float64
}

// figures returns the figures of a row's crawl with inspection.
func (r row) figures(got result) []figure {
	none := math.Inf(1)
	all := []figure{
		{"pages", float64(got.pages), float64(r.allPages()) - r.Bounds.Lost, none},
		{"rejected", float64(got.rejected.total()), 0, r.Bounds.Rejected},
		{"bought", float64(got.bought()), 0, r.Bounds.Bought},
		{"seconds", got.seconds, 0, r.mostSeconds(got.loop)},
		{"slowest_seconds", got.slowest, 0, r.Bounds.Slowest},
	}

	if r.isTimed() {
		all[0].least = 0
		all = append(all, figure{"share_in_window", float64(got.inWindow) / r.Window.Possible, r.Window.Share, none})
	}
	if r.Search.Pages > 0 {
		const leastShare = 2.0 / 3
		all = append(all,
			figure{"search_speed", got.searchRate * r.Search.Seconds / float64(r.Search.Pages), leastShare, none},
			figure{"unlimited_speed", got.pageRate * r.PageTime.Seconds() / clients, leastShare, none})
	}

	banned := got.firewalled
	if r.Bans {
		banned = slices.Collect(maps.Keys(got.rejectedByExit))
	}
	if r.Fail2ban != "" {
		all = append(all, figure{"firewalled", float64(len(got.firewalled)), 0, none})
	}
	if r.Fail2ban != "" || r.Bans {
		all = append(all, figure{"replaced_in_vain", float64(got.replacedInVain(banned)), 0, 0})
	}

	if r.LoopSpeed.Least > 0 && len(got.loop.ArrivedAt) > 0 {
		loopRate := float64(len(got.loop.ArrivedAt)) / got.loop.LastPage.Seconds()
		all = append(all, figure{"speed_vs_loop", got.pageRate / loopRate, r.LoopSpeed.Least, none})
	}
	if got.loop != nil && got.loop.Finished {
		all = append(all, figure{"loop_seconds", got.loop.LastPage.Seconds(), 0, none}, figure{"loop_rejected", float64(got.loop.rejected), 0, none})
	}
	return all
}

// outOfBounds describes each figure that misses a bound.
func outOfBounds(figures []figure) (missed []string) {
	for _, f := range figures {
		if f.value < f.least {
			missed = append(missed, fmt.Sprintf("%s %.4g < %.4g", f.name, f.value, f.least))
		}
		if f.value > f.most {
			missed = append(missed, fmt.Sprintf("%s %.4g > %.4g", f.name, f.value, f.most))
		}
	}
	return missed
}

// missed describes each bound that a crawl with inspection has missed.
func (r row) missed(got result) []string {
	missed := outOfBounds(r.figures(got))
	if len(r.servers()) > 0 && !r.Outage.Stop && got.rejected.total()+len(got.firewalled) == 0 {
		missed = append(missed, "the server rejected nothing, so the row tests nothing")
	}
	if isCompared := r.KeepUp || r.LoopSpeed.Least > 0; isCompared && len(got.loop.ArrivedAt) == 0 {
		missed = append(missed, "the retry loop got no page, so it sets no bound")
	}
	if r.KeepUp && r.Fail2ban != "" && got.loop.firewalled+len(got.firewalled) == 0 {
		missed = append(missed, "fail2ban banned no exit, not even of the retry loop, so the row tests nothing")
	}
	return missed
}

// missedWithoutMirror checks that a client that used inspect got no page, and that the server's
// rejections were the cause.
func missedWithoutMirror(pages int, rejected tally) []string {
	if pages == 0 && rejected.total() > 0 {
		return nil
	}
	return []string{fmt.Sprintf("without mirror, %d pages arrived and %d requests were rejected, so the row tests nothing", pages, rejected.total())}
}

// explain prints the outcome of a crawl with inspection.
func (c *crawl) explain() {
	got := c.result
	early := c.row
	if c.Median { // The other crawls may still be running, so report checks this bound.
		early.Bounds.Rejected = math.Inf(1)
	}
	missed := early.missed(got)

	summary := fmt.Sprintf("%d of %d pages in %.1f s, %d rejected, %d bought", got.pages, c.allPages(), got.seconds, got.rejected.total(), got.bought())
	if len(missed) == 0 {
		harness.Note("ok %s: %s", c.Name, summary)
		return
	}
	harness.Note("FAIL %s: %s\n#     missed: %s\n#     the client got: %s\n#     the server logged %d requests, and rejected: %s",
		c.Name, summary, strings.Join(missed, "; "), got.statuses, got.requests, got.rejected)
}

func medianRejections(crawls ...*crawl) tally {
	var all []tally
	for _, c := range crawls {
		_, rejected, _ := countRequests(c.readLog(accessLog))
		harness.Note("%s: the server rejected %s", c.Object, rejected)
		all = append(all, rejected)
	}
	slices.SortFunc(all, func(a, b tally) int { return a.total() - b.total() })
	return all[len(all)/2]
}

// loopCells returns the table's three cells for a retry loop.
func loopCells(loop *loopResult) string {
	switch {
	case loop == nil:
		return "-\t-\t-"
	case !loop.Finished:
		return fmt.Sprintf("%d\t-\tunfinished", len(loop.ArrivedAt))
	default:
		return fmt.Sprintf("%d\t%d\t%.1f", len(loop.ArrivedAt), loop.rejected, loop.LastPage.Seconds())
	}
}

// report prints the figures and a table of them. It returns an error if a row has missed a bound.
func report(crawls []*crawl) error {
	others := map[variant]map[string]*crawl{tunnels: {}, unmirrored: {}, second: {}, third: {}}
	for _, c := range crawls {
		if c.variant != measured {
			others[c.variant][c.Name] = c
		}
	}

	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "# ROW\tPAGES\tREJECTED\tBOUGHT\tSECONDS\tLOOP PAGES\tLOOP REJECTED\tLOOP SECONDS\tTUNNEL PAGES\tMISSED")
	var failed []string
	for _, c := range crawls {
		if c.variant != measured {
			continue
		}

		got := c.result
		if c.Median {
			got.rejected = medianRejections(c, others[second][c.Name], others[third][c.Name])
		}
		for _, f := range c.figures(got) {
			harness.Print(c.Name+"_"+f.name, f.value)
		}
		if c.LoopSpeed.Goal > 0 {
			harness.Note("%s_speed_vs_loop: at least %g, goal %g", c.Name, c.LoopSpeed.Least, c.LoopSpeed.Goal)
		}

		tunnelPages := "-"
		if other := others[tunnels][c.Name]; other != nil {
			harness.Print(c.Name+"_tunnel_pages", float64(other.result.pages))
			tunnelPages = fmt.Sprint(other.result.pages)
		}

		missed := c.missed(got)
		if other := others[unmirrored][c.Name]; other != nil {
			harness.Print(c.Name+"_inspect_pages", float64(other.result.pages))
			_, rejected, _ := countRequests(other.readLog(accessLog))
			missed = append(missed, missedWithoutMirror(other.result.pages, rejected)...)
		}
		if len(missed) > 0 {
			failed = append(failed, c.Name)
		}

		fmt.Fprintf(table, "# %s\t%d/%d\t%d\t%d\t%.1f\t%s\t%s\t%s\n",
			c.Name, got.pages, c.allPages(), got.rejected.total(), got.bought(), got.seconds, loopCells(got.loop), tunnelPages, strings.Join(missed, "; "))
	}

	if err := table.Flush(); err != nil || len(failed) == 0 {
		return err
	}
	return fmt.Errorf("these rows miss a bound: %s", strings.Join(failed, ","))
}
