package health

import (
	"cmp"
	"net/http"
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
	// exitSamples is over how many connections CompareExits compares a proxy's exit. An endpoint that
	// picks one of three exits at random passes once in 27 times. Each further connection would delay
	// the first verdict, and count against the rate limit of the probe URL.
	exitSamples = 4
)

// ExitComparison is what further connections have shown about the exit of a probe. If neither
// Confirmed nor Rotates is set, they have failed or have shown no comparable address.
type ExitComparison struct {
	// Confirmed says that they have shown the same address again, and no other.
	Confirmed bool
	// Rotates says that they have shown another address.
	Rotates bool
	// Status is the first HTTP status with which one of them was rejected, or 0.
	Status int

	// sameCountry says that the other address is in the country of the first.
	sameCountry bool
}

// CompareExits compares the exit of first with those of further connections, which probe makes. A
// fixed proxy can have one IPv4 and one IPv6 address. A 429 ends the comparison.
func CompareExits(first Result, probe func() Result) ExitComparison {
	var c ExitComparison
	byFamily := map[bool]string{isIPv6(first.Exit): first.Exit}
	for range exitSamples - 1 {
		r := probe()
		c.Status = cmp.Or(c.Status, r.unexpectedStatus)
		if r.unexpectedStatus == http.StatusTooManyRequests {
			break
		}
		if r.Exit == "" {
			continue
		}

		earlier, seen := byFamily[isIPv6(r.Exit)]
		if seen && earlier != r.Exit {
			return ExitComparison{Rotates: true, sameCountry: r.Country == first.Country}
		}
		c.Confirmed = c.Confirmed || seen
		byFamily[isIPv6(r.Exit)] = r.Exit
	}
	return c
}

// IsInconclusive reports whether the exit has been shown neither to stay nor to rotate.
func (c ExitComparison) IsInconclusive() bool { return !c.Confirmed && !c.Rotates }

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

	if r.comparison.Rotates {
		st.exit.changes = maxExitChanges
	}
	exitChanged := r.Exit != "" && st.exit.observe(v, r.Exit)
	countryChanged := st.country.observe(v, &r)
	return changed || exitChanged || countryChanged
}
