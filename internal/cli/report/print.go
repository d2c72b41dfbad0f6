package report

import (
	"fmt"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// PrintStatus writes s as text.
func PrintStatus(in *factory.Installation, w io.Writer, s *Status) {
	h := s.LastHour
	fmt.Fprintf(w, "API         %s\nGateway     %s\n", s.API, s.gatewayLine())
	fmt.Fprintf(w, "Proxies     %d of %d available\nLeases      %d, including sessions\nCooldowns   %s\n",
		s.Available, s.Proxies, s.Leases, s.cooldownsLine())

	requests := fmt.Sprintf("%s (%d failed)", output.Counted(int(h.Connections), "request", "requests"), h.Failures)
	if h.Refused > 0 {
		requests += fmt.Sprintf(", %d refused", h.Refused)
	}

	fmt.Fprintf(w, "Last hour   %s, %.1f MB%s\n", requests, float64(h.Bytes)/1e6, s.shortHourNote())
	printResults(w, h.Results)
	printProbeTraffic(w, s.Probes)
	if len(s.pools) > 0 {
		fmt.Fprintln(w)
		output.Table(w, "POOL"+PoolHeader[len("NAME"):], s.pools, PoolRow(in))
	} else if s.Proxies == 0 && s.installation.Kind != diagnosis.Kubernetes {
		fmt.Fprintln(w,
			"\nAdd proxies to the list of epx serve --proxies, or a vendor to a file that it reads with -f.")
	} else if s.Proxies == 0 {
		fmt.Fprintln(w, "\nAdd proxies with epx create pool, epx create vendor or epx import.")
	}

	if len(s.Budgets) > 0 {
		fmt.Fprintln(w)
		output.Table(w, "BUDGET"+BudgetHeader[len("NAME"):], s.Budgets, BudgetRow(in))
	}

	s.printExits(w)
	printPacedSites(in, w, s.PacedSites)
	WriteSharedLimits(w, "\n", s.Findings, s.installation) // It can explain the lines of single hosts.
	s.Sites.beyondProblems().Write(w, s.installation)
	if slowdown := s.Sites.Slowdown(); slowdown != nil {
		fmt.Fprintln(w)
		WriteRemedy(w, "", slowdown.Remedy(s.installation))
	}

	if line := diagnosis.NeverServed(s.Findings); line != "" {
		fmt.Fprintln(w, "\n"+output.Printable(line, "")+".")
	}

	lines := diagnosis.Proxies(s.ProxyFindings, in.Shorten)
	if s.unhealthyNote != "" {
		lines = append(lines, s.unhealthyNote)
	}
	if len(lines) > 0 {
		fmt.Fprintln(w, "\nProxies:")
		for _, line := range lines {
			fmt.Fprintln(w, "  "+output.Printable(line, ""))
		}
	}

	printCountryMismatches(in, w, s.CountryMismatches)
	printClock(w, time.Duration(s.ClockAheadSeconds)*time.Second)
	if len(s.Problems) > 0 {
		fmt.Fprintln(w, "\nNeeds attention:")
	}

	for _, problem := range s.Problems {
		fmt.Fprintln(w, "  "+output.Printable(problem, ""))
	}
}

func printResults(w io.Writer, r client.UsageResults) {
	if r != (client.UsageResults{}) {
		fmt.Fprintf(w, "Inspected   %s: %d ok, %d banned or forbidden, %d rate limited; %d of %d tries were blocked\n",
			output.Counted(int(r.Requests()), "completed request", "completed requests"),
			r.OK, r.Banned, r.RateLimited, r.BlockedTries, r.Tries)
	}
}

// printClock notes that the operator's clock is ahead of the API server's, or behind if ahead is
// negative. That needs no attention, because the operator allows for the difference.
func printClock(w io.Writer, ahead time.Duration) {
	if ahead == 0 {
		return
	}

	direction := "ahead of"
	if ahead < 0 {
		direction = "behind"
	}
	fmt.Fprintf(w, "\nThe operator's clock is %s %s the Kubernetes API server's. Check the time synchronization of both hosts.\n",
		ahead.Abs(), direction)
}
