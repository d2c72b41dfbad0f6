package main

import (
	"errors"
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

// bound describes a figure. A limit of none means that the figure is only reported.
type bound struct {
	name string
	// full is the limit for fleets of fullFleet or more, and small for fleets of smallFleet or fewer. A small fleet is not given the
	// time to settle, and starting a process outweighs the rest of its times.
	full, small float64
	what        string
}

const none = -1

func fleetBounds() []bound {
	return []bound{
		{"fleet_rss_mib", 256, 128, "the operator's peak resident memory, without a memory limit"},
		{"fleet_gateway_rss_mib", 96, 96, "a gateway's peak resident memory, without a memory limit"},
		{"fleet_gc_cpu_percent", 10, none, "garbage collection's share of the operator's CPU time"},
		{"fleet_writes_per_proxy", 4, 4, "writes to the API server per Proxy until the fleet has settled, including Events and rejected writes"},
		{"fleet_writes_per_managed", none, none, "the same per member of a pool, including its creation and the pool's status"},
		{"fleet_writes_per_external", none, none, "the same per imported Proxy, excluding the import"},
		{"fleet_idle_writes_per_minute", 0, none, "writes while no Proxy changes"},
		{"fleet_ready_ratio", 1.5, none, "time until all are Ready ÷ a bare client's time for as many writes and one creation; the median of the starts"},
		{"fleet_restart_ratio", 3, none, "time from SIGTERM to the next operator's first lease ÷ a bare client's time to list the fleet"},
		{"fleet_ready_ratio_worst", none, none, "the highest ready ratio of the starts"},
		{"fleet_ready_seconds", none, none, "time from the start until all are Ready"},
		{"fleet_bare_writes_per_second", none, none, "writes of the bare client, with the best of 1, 10 and 100 workers"},
		{"fleet_restart_seconds", none, none, "time from SIGTERM to the next operator's first lease"},
		{"fleet_list_seconds", none, none, "a bare client's time to list the fleet"},
		{"fleet_heap_mib", none, none, "the operator's live heap at the end"},
		{"fleet_operator_cores", none, none, "cores that the operator uses once the fleet has settled"},
		{"fleet_gateway_cores", none, none, "the same for a gateway"},
		{"fleet_leases_per_second", none, none, "short leases granted per second"},
		{"fleet_lease_p99_millis", none, none, "99th percentile of the time to get one"},
	}
}

func growthBounds() []bound {
	return []bound{
		{"fleet_empty_rss_mib", none, none, "peak resident memory of an operator without Proxies"},
		{"fleet_growth_memory", 1, none, "live heap per Proxy beyond an empty operator's ÷ the same for a tenth of the fleet"},
		{"fleet_growth_cpu", 1, none, "the operator's CPU time per Proxy once settled ÷ the same for a tenth of the fleet"},
		{"fleet_growth_ready", 1, none, "time until all are Ready per Proxy ÷ the same for a tenth of the fleet"},
	}
}

// growth compares a fleet with one of a tenth of its size.
func growth(empty, tenth, whole figures) figures {
	ratio := func(name string) float64 { return (whole[name] - empty[name]) / (tenth[name] - empty[name]) / 10 }
	return figures{
		"fleet_empty_rss_mib": empty["fleet_rss_mib"], "fleet_growth_memory": ratio("fleet_heap_mib"),
		"fleet_growth_cpu": ratio("fleet_operator_cores"), "fleet_growth_ready": ratio("fleet_ready_seconds"),
	}
}

// judge prints the figures of a fleet of n, and returns an error for each that is missing or exceeds its limit.
func (f figures) judge(bounds []bound, n int) (err error) {
	for _, b := range bounds {
		name, most, limit := b.name, float64(none), ""
		if n != fullFleet { // so that nobody takes it for a figure of the full fleet
			name += fmt.Sprint("_of_", n)
		}
		if n >= fullFleet {
			most = b.full
		} else if n <= smallFleet {
			most = b.small
		}
		if most != none {
			limit = fmt.Sprintf(", at most %g", most)
		}
		value, ok := f[b.name]
		if ok {
			fmt.Fprintf(os.Stderr, "# %s: %s%s\n", name, b.what, limit)
			fmt.Printf("bench %s %s\n", name, strconv.FormatFloat(value, 'g', 4, 64))
		}
		switch {
		case most == none:
		case !ok || math.IsNaN(value):
			err = errors.Join(err, fmt.Errorf("%s was not measured", name))
		case value > most:
			err = errors.Join(err, fmt.Errorf("%s is %.4g, which exceeds its limit of %g", name, value, most))
		}
	}
	return err
}

// report notes how crawlers fared. It fails when the operator has not borne the load that the figures are said to be about: all but
// the share slack of it, which is for the time in which it starts and no proxy is Ready.
func (l *load) report(f figures, slack float64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	note("answers to requests for a lease by status: %v; scrapes and lists: %d, of which %d failed", l.status, l.gets, l.failed)
	slices.Sort(l.took)
	if asked := time.Since(l.began).Seconds() * l.rate; float64(len(l.took)) < (1-slack)*asked || float64(l.failed) > slack*float64(l.gets) {
		return fmt.Errorf("%d of %.0f leases were granted, %d of %d scrapes and lists failed", len(l.took), asked, l.failed, l.gets)
	}
	if l.kept > len(l.took)/100 {
		return fmt.Errorf("%d of %d leases could not be released", l.kept, len(l.took))
	}
	f["fleet_lease_p99_millis"] = float64(l.took[len(l.took)*99/100]) / float64(time.Millisecond)
	f["fleet_leases_per_second"] = float64(l.status[http.StatusCreated]) / time.Since(l.began).Seconds()
	return nil
}
