package check

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

// summarize prints the totals, because the table of a long list scrolls away.
func (r *report) summarize(w io.Writer) {
	fmt.Fprintf(w, "%s: %s.\n",
		output.Counted(len(r.items), "entry", "entries"),
		r.tally(func(it Item) string { return strings.ToLower(string(it.Result)) }))
	if reasons := r.tally(func(it Item) string { return it.Reason }); reasons != "" {
		fmt.Fprintf(w, "Failures: %s.\n", reasons)
	}

	switch kinds := r.tally(Item.exitKind); {
	case kinds != "":
		fmt.Fprintf(w, "Entries by exit: %s. Distinct fixed exits: %d.\n", kinds, len(r.fixedExits))
	case r.hasExits && len(r.working) > 0:
		output.Warn(w, "no exit is known, because the page at --probe-url names no IP address")
	}

	if n := r.count(func(it Item) bool { return it.ExitUnconfirmed }); n > 0 {
		fmt.Fprintf(w, "%s no confirmed exit, because %s.\n",
			output.Counted(n, "entry has", "entries have"), fleet.FailedRepeats(r.repeatStatus))
	}

	if n := r.count(func(it Item) bool { return it.StatedCountry != "" }); n > 0 {
		fmt.Fprintf(w, "%s in another country than the list states. Selectors use the list's country.\n",
			output.Counted(n, "entry is", "entries are"))
	}

	if treatments := r.tally(func(it Item) string {
		return strings.ToLower(string(it.Site.Result))
	}); treatments != "" {
		fmt.Fprintf(w, "At the site: %s.\n", treatments)
	}

	if slices.ContainsFunc(r.items, func(it Item) bool { return it.Site.Result == limited }) {
		fmt.Fprintln(w, "The site may limit all addresses together. A lower --rate shows that.")
	}
}

func (r *report) count(matches func(Item) bool) (n int) {
	for _, it := range r.items {
		if matches(it) {
			n++
		}
	}
	return n
}

// tally counts the items by their label unless that is empty, in the form "7 working, 2 failing".
// The commonest label comes first.
func (r *report) tally(label func(Item) string) string {
	counts := map[string]int{}
	for _, it := range r.items {
		counts[label(it)]++
	}
	delete(counts, "")
	labels := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	for i, name := range labels {
		labels[i] = fmt.Sprint(counts[name], " ", name)
	}
	return strings.Join(labels, ", ")
}

// noneWorks returns the error of a check without a working entry. It names what else than the
// proxies could be the cause.
func noneWorks(entries []*entry) error {
	switch {
	case slices.ContainsFunc(entries, func(e *entry) bool { return e.visit.Result == blocked }):
		return errors.New("the site serves no entry; it may reject this client and not the addresses, so also try your crawler with epx run")
	case len(passing(entries)) > 0:
		return errors.New("the site serves no entry")
	case slices.ContainsFunc(entries, func(e *entry) bool {
		return !e.probe.AtProxy && e.probe.Reason == v1alpha1.ReasonTLSFailed
	}):
		return errors.New("no entry works; if the probe URL has a private certificate, pass --site-ca-file")
	case slices.ContainsFunc(entries, func(e *entry) bool { return e.probe.MayBeProbeURL() }):
		return errors.New("no entry works; if the proxies cannot reach the probe URL, pass another with --probe-url")
	}
	return errors.New("no entry works")
}

// viaHint returns embedded.ViaHint, unless an entry has shown that this host reaches it.
func viaHint(entries []*entry, via *upstream.Via) string {
	wasReached := func(e *entry) bool { return e.probe.OK || e.probe.Reason == v1alpha1.ReasonProxyAuthFailed }
	if slices.ContainsFunc(entries, wasReached) {
		return ""
	}
	return embedded.ViaHint(via)
}

// warnOfFullVia says that timeouts behind the proxy of --via may be no fault of the entries. A full
// proxy leaves connections waiting, so that a probe can run out of time at any of its steps.
func warnOfFullVia(w io.Writer, entries []*entry) {
	timeouts := 0
	for _, e := range entries {
		if e.probe.Reason == v1alpha1.ReasonTimeout {
			timeouts++
		}
	}

	if timeouts > 0 {
		output.Warn(w, output.Counted(timeouts, "entry has", "entries have")+
			" timed out, but may work, because probes also time out if the --via proxy is full; "+
			"before you drop any entry, check again with a --concurrency below that proxy's limit on connections, such as 20")
	}
}
