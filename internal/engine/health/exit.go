package health

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// noExit is appended to the message of a successful probe whose response should have contained
	// an address.
	noExit = "; spec.healthCheck.observeExit is set, but the response contains no IP address"
	// An exit address counts as varying once it has changed maxExitChanges times without staying
	// the same for stableExit probes in between.
	maxExitChanges = 3
	stableExit     = 20
	// exitSamples is over how many connections CompareExits compares a proxy's exit.
	exitSamples = 3
)

// CompareExits reports whether further connections show an exit again, and whether they show another
// one. probe returns the exit of a new connection, or "". A fixed proxy can have one IPv4 and one
// IPv6 address.
func CompareExits(first string, probe func() string) (confirmed, rotates bool) {
	byFamily := map[bool]string{isIPv6(first): first}
	for range exitSamples - 1 {
		exit := probe()
		if exit == "" {
			continue
		}

		earlier, seen := byFamily[isIPv6(exit)]
		if seen && earlier != exit {
			return false, true
		}
		confirmed = confirmed || seen
		byFamily[isIPv6(exit)] = exit
	}
	return confirmed, false
}

func isIPv6(address string) bool { return strings.Contains(address, ":") }

// exitTracker decides which of the addresses that probes observe goes into the verdict.
type exitTracker struct {
	last string
	// run counts the consecutive probes that have observed the value in the field last.
	run int
	// changes counts the changes since the exit was last stable.
	changes int
	// relapses counts how often a varying exit has become stable again. Each time doubles the
	// number of equal probes that stability needs, so that the exit address stays empty for an
	// endpoint that rotates among few addresses.
	relapses int
}

// observe records one observed address and reports whether it changed v.
func (t *exitTracker) observe(v *fleet.Verdict, exit string) (changed bool) {
	return t.follow(&v.Exit, &v.ExitVaries, exit)
}

// follow records one observed value, and reports whether it changed current or varies.
func (t *exitTracker) follow(current *string, varies *bool, seen string) (changed bool) {
	if seen != t.last {
		if t.last != "" {
			t.changes++
		}
		t.last, t.run = seen, 0
	}

	t.run++
	stable := t.run >= stableExit<<t.relapses
	if stable {
		t.changes = 0
	}

	switch {
	case *varies && !stable, *current == seen:
		return false
	case t.changes >= maxExitChanges:
		*current, *varies = "", true
	default:
		if *varies {
			t.relapses++
		}
		*current, *varies = seen, false
	}
	return true
}

// followExit updates the verdict of st with the exit and the country that r observed, and reports
// whether that needs to be published.
func (e *Engine) followExit(st *state, r Result) (changed bool) {
	v := &st.judge.verdict
	if !r.OK {
		return false
	}
	// The verdict's message says whether the response contains an IP address, so it is updated when
	// that changes. It would otherwise be kept until a verdict is published for another reason.
	if v.Health == fleet.Healthy && !v.Held &&
		strings.HasSuffix(v.Message, noExit) != strings.HasSuffix(r.Message, noExit) &&
		e.opts.Clock.Since(v.At) >= e.opts.MinReportInterval {
		v.Message, v.At, changed = r.Message, e.opts.Clock.Now(), true
	}

	if r.check == exitRotates {
		st.exit.changes = maxExitChanges
	}
	exitChanged := r.Exit != "" && st.exit.observe(v, r.Exit)
	countryChanged := st.country.observe(v, &r)
	return changed || exitChanged || countryChanged
}
