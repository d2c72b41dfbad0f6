package main

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"
)

// figures are values by name.
type figures map[string]float64

// bound is what a figure must not exceed, if it is bounded; the others say where those come from.
type bound struct {
	name string
	most float64
	kind kind
	what string
}

type kind int

const (
	// bounded holds for the full fleet: a small one is not given the time to settle, and starting a process outweighs the rest.
	bounded kind = iota
	boundedAtAnySize
	told
)

func bounds() []bound {
	return []bound{
		{"fleet_peak_mib", 128, boundedAtAnySize, "peak of what the operator is charged in a cgroup of 128 MiB, with GOMEMLIMIT=" + memoryLimit},
		{"fleet_gc_cpu_percent", 10, bounded, "garbage collection's share of its CPU"},
		{"fleet_writes_per_proxy", 4, boundedAtAnySize, "writes to the API server until the fleet has settled, Events and refused ones included, per Proxy"},
		{"fleet_idle_writes_per_minute", 0, bounded, "writes once nothing changes"},
		{"fleet_ready_ratio", 1.5, bounded, "time to all Ready ÷ a bare client's for as many writes and one creation, the median of the starts"},
		{"fleet_restart_ratio", 3, bounded, "clean stop and restart to the first lease ÷ a bare client's list of the fleet"},
		{"fleet_ready_ratio_worst", 0, told, "the highest ready ratio of the starts"},
		{"fleet_rss_mib", 0, told, "peak of its resident memory, with pages of the program that the kernel can take back"},
		{"fleet_load_cores", 0, told, "cores that probes, leases, lists and scrapes take at both of their ends, and that a bare client has for itself"},
		{"fleet_heap_mib", 0, told, "live heap at the end"},
		{"fleet_ready_seconds", 0, told, "time from the start to all Ready"},
		{"fleet_bare_writes_per_second", 0, told, "writes of the bare client, the best of 1, 10 and 100 workers"},
		{"fleet_restart_seconds", 0, told, "clean stop and restart to the first lease"},
		{"fleet_list_seconds", 0, told, "a bare client's list"},
		{"fleet_cpu_seconds", 0, told, "CPU of the operator until the restart"},
		{"fleet_leases_per_second", 0, told, "leases granted a second, of 200 asked for"},
		{"fleet_lease_p99_millis", 0, told, "99th percentile of an acquire"},
	}
}

// print writes the figures of a fleet of n and reports whether all are within their bounds.
func (f figures) print(n int) (within bool) {
	within = true
	for _, b := range bounds() {
		value, ok := f[b.name]
		limit := ""
		held := b.kind == boundedAtAnySize || b.kind == bounded && n >= fullFleet
		if held {
			limit = fmt.Sprintf(", at most %g", b.most)
		}
		fmt.Fprintf(os.Stderr, "# %s: %s%s\n", b.name, b.what, limit)
		name := b.name
		if n != fullFleet { // nobody shall take it for that of the full fleet
			name += fmt.Sprint("_of_", n)
		}
		fmt.Printf("bench %s %s\n", name, strconv.FormatFloat(value, 'g', 4, 64))
		if !ok || math.IsNaN(value) || held && value > b.most {
			fmt.Fprintf(os.Stderr, "# %s is out of its bounds\n", b.name)
			within = false
		}
	}
	return within
}

// report notes how crawlers fared. It fails when the operator has not borne the load that the figures are said to be about: all but
// the share slack of it, which is for the time in which it starts and no proxy is Ready.
func (l *load) report(f figures, slack float64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	note("answers to requests for a lease by status: %v; scrapes and lists: %d, of which %d failed", l.status, l.gets, l.failed)
	slices.Sort(l.took)
	if asked := time.Since(l.began).Seconds() * leaseRate; float64(len(l.took)) < (1-slack)*asked || float64(l.failed) > slack*float64(l.gets) {
		return fmt.Errorf("%d of %.0f leases were granted, %d of %d scrapes and lists failed", len(l.took), asked, l.failed, l.gets)
	}
	if l.kept > len(l.took)/100 {
		return fmt.Errorf("%d of %d leases could not be released", l.kept, len(l.took))
	}
	f["fleet_lease_p99_millis"] = float64(l.took[len(l.took)*99/100]) / float64(time.Millisecond)
	f["fleet_leases_per_second"] = float64(l.status[http.StatusCreated]) / time.Since(l.began).Seconds()
	return nil
}
