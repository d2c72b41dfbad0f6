package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// mostPointsBelow is by how many percentage points the gateway's share may be below the peer's.
const mostPointsBelow = 5

// page is the result for one URL, over all its tries.
type page struct {
	tries int
	whole bool
	// took is the sum over the tries.
	took time.Duration
}

// result is what the clients and the proxies have seen of one side of a row.
type result struct {
	mu sync.Mutex
	// firstTries counts the pages that were whole at their first try, and lost those that never were.
	pages, firstTries, lost int
	// pageTime is the sum over all pages, and firstTryTime is the sum over the pages that
	// firstTries counts.
	pageTime, firstTryTime time.Duration
	logins, lastingLogins  int

	took                         time.Duration
	sessions, bytes, connections int64
	// summary and breaches are set only for the side with the gateway.
	summary  string
	breaches error
}

func (r *result) addPage(p page) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pages++
	r.pageTime += p.took
	switch {
	case !p.whole:
		r.lost++
	case p.tries == 1:
		r.firstTries++
		r.firstTryTime += p.took
	}
}

func (r *result) addLogin(lasted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.logins++
	if lasted {
		r.lastingLogins++
	}
}

func percent(part, all int) float64 { return 100 * float64(part) / float64(all) }

// loadSeconds includes the failed tries, because a mean of the whole loads alone would favour a
// side that loses its slow ones.
func (r *result) loadSeconds() float64 { return r.pageTime.Seconds() / float64(r.pages) }

func (r *result) printFigures(name string) {
	if r.logins > 0 {
		harness.Print(name+"_lasting_percent", percent(r.lastingLogins, r.logins))
	}
	harness.Print(name+"_whole_percent", percent(r.firstTries, r.pages))
	harness.Print(name+"_lost", float64(r.lost))
	harness.Print(name+"_load_seconds", r.loadSeconds())
	harness.Print(name+"_whole_load_seconds", r.firstTryTime.Seconds()/float64(r.firstTries))
	harness.Print(name+"_sessions", float64(r.sessions))
	harness.Print(name+"_megabytes", float64(r.bytes)/1e6)
	harness.Print(name+"_connections", float64(r.connections))
	harness.Print(name+"_seconds", r.took.Seconds())
}

// report prints the figures of both sides, and returns an error for each bound that the gateway has
// missed.
func (r row) report(c comparison) error {
	harness.NoteSummary(r.name, c.ours.summary)
	c.ours.printFigures(r.name)
	c.peer.printFigures(r.name + "_peer")

	var missed error
	if c.peer.lost == c.peer.pages {
		missed = fmt.Errorf("%s: the peer has got no page, so the row compares nothing", r.name)
	}
	return errors.Join(missed, r.checkBounds(c), harness.ReportBreaches(r.name, c.ours.breaches))
}

// checkBounds subtracts counts instead of percentages, which it can because both sides have the
// same number of samples. A difference of exactly five points then has no rounding error.
func (r row) checkBounds(c comparison) error {
	if r.kind != browser {
		lasting := r.name + "_lasting_below_peer"
		values := harness.Figures{lasting: {percent(c.peer.lastingLogins-c.ours.lastingLogins, r.samples)}}
		return values.Report(harness.AtMost(lasting, mostPointsBelow, "points by which the share of lasting logins is below the peer's"))
	}

	whole := r.name + "_whole_below_peer"
	took := r.name + "_time_vs_peer"
	values := harness.Figures{whole: {percent(c.peer.firstTries-c.ours.firstTries, r.samples)}, took: {c.ours.loadSeconds() / c.peer.loadSeconds()}}
	return values.Report(
		harness.AtMost(whole, mostPointsBelow, "points by which the share of loads that are whole at the first try is below the peer's"),
		// The ratio varies from 0.5 to 1.5 with the exits that the few sessions get.
		harness.AtMost(took, 1.65, "mean time of a load with its repetitions ÷ the peer's").WithGoal(1))
}
