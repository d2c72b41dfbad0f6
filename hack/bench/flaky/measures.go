package main

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// measure is a figure with an upper bound.
type measure struct {
	name, what string
	most       float64
	of         func(comparison) float64
}

// report prints the figures of both crawls, and returns an error for each bound that the gateway
// has missed.
func (r row) report(c comparison) error {
	name := r.name
	harness.NoteSummary(name, c.ours.summary)
	c.ours.printFigures(name)
	if r.peer != noPeer {
		c.peer.printFigures(name + "_" + string(r.peer))
	}

	values := harness.Figures{}
	var figures []harness.Figure
	for _, m := range append([]measure{noWrongBodies()}, r.measures...) {
		values.Add(name+"_"+m.name, m.of(c))
		figures = append(figures, harness.AtMost(name+"_"+m.name, m.most, m.what))
	}

	if r.timed {
		if c.peer.delivered > 0 { // Otherwise the figure counts as not measured.
			values.Add(name+"_pages_vs_peer", float64(c.ours.delivered)/float64(c.peer.delivered))
		}
		figures = append(figures, harness.AtLeast(name+"_pages_vs_peer", r.leastPagesVsPeer, "pages a minute ÷ the peer's"))
	}

	return errors.Join(values.Report(figures...), harness.ReportBreaches(name, c.ours.breaches))
}

func (r *result) printFigures(name string) {
	harness.Print(name+"_pages", float64(r.delivered))
	harness.Print(name+"_requests", float64(r.requests))
	harness.Print(name+"_seconds", r.took.Seconds())
	if r.pageTime > 0 {
		harness.Print(name+"_page_seconds", r.meanSeconds())
	}
	if r.peakMiB > 0 {
		harness.Print(name+"_peak_mib", r.peakMiB)
	}
}

func (r *result) meanSeconds() float64 { return r.pageTime.Seconds() / float64(r.delivered) }

func noWrongBodies() measure {
	return measure{"wrong_bodies", "bodies that differ from the original, or end early without an error", 0, func(c comparison) float64 {
		return float64(c.ours.wrong)
	}}
}

func lostPercent(most float64) measure {
	return measure{"lost_percent", "share of the pages that the client did not get whole", most, func(c comparison) float64 {
		return 100 * float64(c.ours.lost) / float64(c.ours.lost+c.ours.delivered)
	}}
}

func asManyPagesAsPeer() measure {
	return measure{"lost_beyond_peer", "lost pages minus the peer's lost pages", 0, func(c comparison) float64 {
		return float64(c.ours.lost - c.peer.lost)
	}}
}

func timeVsPeer(most float64) measure {
	return measure{"time_vs_peer", "mean time of a delivered page ÷ the peer's", most, func(c comparison) float64 {
		return c.ours.meanSeconds() / c.peer.meanSeconds()
	}}
}

func requestsPerPage(most float64) measure {
	return measure{"requests_per_page", "requests that reached the site ÷ delivered pages", most, func(c comparison) float64 {
		return float64(c.ours.requests) / float64(c.ours.delivered)
	}}
}

func bytesPerPage(most float64) measure {
	return measure{"bytes_ratio", "bytes that the proxies passed on from the site ÷ bytes of the delivered pages", most, func(c comparison) float64 {
		return float64(c.ours.proxyBytes) / float64(c.ours.pageBytes)
	}}
}

func noFindings() measure {
	return measure{"false_findings", "kinds of trouble that the gateway attributed to the healthy site", 0, func(c comparison) float64 {
		return float64(len(c.ours.findings))
	}}
}

func noUnhealthyProxies() measure {
	return measure{"unhealthy", "most proxies that were Unhealthy at once", 0, func(c comparison) float64 { return float64(c.ours.unhealthy) }}
}

func noAdviceToTrust() measure {
	return measure{"ca_advice", "times that the summary advises --site-ca-file", 0, func(c comparison) float64 {
		return float64(strings.Count(c.ours.summary, "--site-ca-file"))
	}}
}

var summaryCounts = regexp.MustCompile(`(\d+) pages?, .*?(\d+) failed`)

func trueSummary() measure {
	return measure{"miscounted", "difference between the summary's pages or failures and the client's", 0, func(c comparison) float64 {
		counts := summaryCounts.FindStringSubmatch(c.ours.summary)
		if counts == nil {
			return math.NaN()
		}
		pages, _ := strconv.Atoi(counts[1])
		failed, _ := strconv.Atoi(counts[2])
		return max(math.Abs(float64(pages-c.ours.delivered)), math.Abs(float64(failed-c.ours.lost)))
	}}
}

// hopelessMeanCost bounds the total cost of each kind of host without pages. A URL gets at most four
// quick tries. Second tries come on top, and so do those of a host that looks like a limited shop.
func hopelessMeanCost(most float64) measure {
	const meaning = "requests or failed connections per URL, for the costliest kind of host without pages"
	return measure{"hopeless_mean_requests", meaning, most, func(c comparison) float64 { return c.ours.highestMeanCost }}
}

// hopelessCost only catches a URL whose tries run away. The highest cost is a matter of chance: a host
// that always sends 429 is taken for a shop for as long as its tries meet the shops' limit.
func hopelessCost() measure {
	return measure{"hopeless_requests", "most requests or failed connections for a URL of a host without pages", 12, func(c comparison) float64 {
		return c.ours.highestCost
	}}
}

func ownResponses() measure {
	return measure{"replaced_responses", "URLs for which the client did not get the host's own rejection", 0, func(c comparison) float64 {
		return float64(c.ours.replaced)
	}}
}

func noNotifications() measure {
	return measure{"notifications", "messages posted to --notify-url", 0, func(c comparison) float64 { return float64(c.ours.notifications) }}
}

// spareCPU keeps a row from passing only because its peer was short of CPU time.
func spareCPU() measure {
	return measure{"peer_busy", "share of the time in which the peer needed a CPU; above the bound, the row compares nothing", 0.9, func(c comparison) float64 {
		return c.peer.clientBusy
	}}
}

func allAsked() measure {
	return measure{"unasked", "URLs that the crawl did not reach in time", 0, func(c comparison) float64 { return float64(c.ours.unasked) }}
}

func peakGrowth(most float64) measure {
	return measure{"growth_mib", "peak resident memory minus the peak with responses that are not held", most, func(c comparison) float64 {
		return c.ours.peakMiB - c.peer.peakMiB
	}}
}

func peakMemory(most float64) measure {
	return measure{"resident_mib", "peak resident memory of epx", most, func(c comparison) float64 { return c.ours.peakMiB }}
}
