package check

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// state is the result of an entry's probe.
type state string

const (
	working   state = "Working"
	failing   state = "Failing"
	invalid   state = "Invalid"
	unchecked state = "Unchecked"
)

// Item is the form of epx check -o json. It has no user name, because that can be an API key.
type Item struct {
	Line    int    `json:"line"`
	Address string `json:"address,omitempty"`
	Scheme  string `json:"scheme,omitempty"`
	Result  state  `json:"result"`
	// Reason is that of a Proxy's Healthy condition, or reasonLeak.
	Reason        string `json:"reason,omitempty"`
	Cause         string `json:"cause,omitempty"`
	LatencyMillis int64  `json:"latencyMillis,omitempty"`
	ExitAddress   string `json:"exitAddress,omitempty"`
	Country       string `json:"country,omitempty"`
	Rotates       bool   `json:"rotates,omitempty"`
	// ExitUnconfirmed says that the connections that were to show ExitAddress again have failed.
	ExitUnconfirmed bool `json:"exitUnconfirmed,omitempty"`
	// StatedCountry is the list's country if it differs from Country.
	StatedCountry string `json:"statedCountry,omitempty"`
	// SharedBy counts the entries with this fixed exit if there are several.
	SharedBy int   `json:"sharedBy,omitempty"`
	Site     visit `json:"site,omitzero"`
}

// report is the result of a check.
type report struct {
	items []Item
	// working have passed their probe, and are served by the site if there is one.
	working []*proxylist.Entry
	// fixedExits counts the entries of each confirmed exit.
	fixedExits map[string]int
	// repeatStatus is an HTTP status with which the repeats for an unconfirmed exit were rejected, or 0.
	repeatStatus      int
	hasExits, hasSite bool
}

func newReport(entries []*entry, problems proxylist.Problems, hasExits, hasSite bool) *report {
	r := &report{fixedExits: map[string]int{}, hasExits: hasExits, hasSite: hasSite}
	for _, e := range passing(entries) {
		if e.exit.Confirmed {
			r.fixedExits[e.probe.Exit]++
		} else {
			r.repeatStatus = max(r.repeatStatus, e.exit.Status)
		}
		if !hasSite || e.visit.Result == served {
			r.working = append(r.working, e.Entry)
		}
	}

	for _, e := range entries {
		r.items = append(r.items, r.itemOf(e))
	}
	for _, p := range problems {
		r.items = append(r.items, Item{Line: p.Number, Result: invalid, Cause: p.Cause})
	}
	return r
}

func (r *report) itemOf(e *entry) Item {
	it := Item{
		Line:        e.Number,
		Address:     e.Address(),
		Scheme:      e.Scheme,
		ExitAddress: e.probe.Exit,
		Rotates:     e.exit.Rotates,
		Site:        e.visit,

		ExitUnconfirmed: e.probe.Exit != "" && e.exit.IsInconclusive(),
	}

	switch {
	case e.probe.OK:
		it.Result = working
		it.LatencyMillis = millis(e.probe.Latency)
	case e.probe.Inconclusive:
		it.Result = unchecked
		it.Cause = causeOf(e.probe)
	default:
		it.Result = failing
		it.Reason = e.probe.Reason
		it.Cause = causeOf(e.probe)
	}

	if e.exit.Confirmed {
		it.Country = e.probe.Country
	}
	if stated := e.Attributes[policy.Country]; proxylist.StatesOtherCountry(stated, it.Country) {
		it.StatedCountry = stated
	}
	if n := r.fixedExits[e.probe.Exit]; n > 1 && e.exit.Confirmed {
		it.SharedBy = n
	}
	return it
}

// causeOf does not speak of the operator, because epx check runs the prober itself.
func causeOf(r health.Result) string {
	return strings.ReplaceAll(r.Text(), "the operator has", "epx has")
}

// millis is at least 1, because 0 stands for an unknown latency.
func millis(d time.Duration) int64 { return max(1, d.Milliseconds()) }

func (r *report) print(s output.Streams) error {
	header, row := "LINE ADDRESS RESULT LATENCY", func(it Item) []any {
		return []any{it.Line, it.Address, it.Result, it.latency()}
	}
	header, row = output.WithColumns(r.items, header, row, "EXIT COUNTRY KIND", func(it Item) ([]any, bool) {
		return []any{it.ExitAddress, it.country(), it.exitKind()}, r.hasExits
	})
	header, row = output.WithColumns(r.items, header, row, "SITE", func(it Item) ([]any, bool) {
		return []any{it.Site.Result}, r.hasSite
	})
	header, row = output.WithColumns(r.items, header, row, "CAUSE", func(it Item) ([]any, bool) {
		return []any{cmp.Or(it.Cause, it.Site.Cause)}, true
	})
	if err := output.List(s, r.items, "", header, row); err != nil {
		return err
	}
	r.summarize(s.Notes)
	return nil
}

func (it Item) latency() string {
	if it.LatencyMillis == 0 {
		return ""
	}
	return fmt.Sprint(it.LatencyMillis, "ms")
}

func (it Item) country() string {
	if it.StatedCountry == "" {
		return it.Country
	}
	return fmt.Sprintf("%s (listed as %s)", it.Country, it.StatedCountry)
}

func (it Item) exitKind() string {
	switch {
	case it.ExitAddress == "":
		return ""
	case it.Rotates:
		return "rotating"
	case it.ExitUnconfirmed:
		return "unconfirmed"
	case it.SharedBy > 0:
		return "shared"
	}
	return "unique"
}
