package health

import (
	"cmp"
	"context"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// probeAndConfirm makes one probe. If that shows a country at a new address, further connections check
// that they show the same address, because the endpoint may rotate without saying so. They are made
// at once, so that the first Healthy verdict has the country, and share one timeout.
func (e *Engine) probeAndConfirm(ctx context.Context, j *task, t Target) Result {
	r := e.probeOnce(ctx, j, t)
	if r.Country == "" || r.Exit == "" || !j.exits.needsCheck(r.Exit) {
		return r
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(t.Probe.Timeout, v1alpha1.DefaultProbeTimeout))
	defer cancel()
	r.comparison = CompareExits(r, func() Result { return e.probeOnce(ctx, j, t) })
	r.compared = true
	return r
}

// exitHistory decides which addresses need further connections, and remembers whether those have shown
// a rotating endpoint. An address that changes between two probes does not show that, because a
// vendor's sticky port changes its address on a timer.
type exitHistory struct {
	// lastIPv4 and lastIPv6 are kept apart, because a fixed proxy can alternate between the two.
	lastIPv4, lastIPv6 string

	rotates bool
	// mayBeTimer says that only one check has shown another address, and in the same country, as when
	// a sticky port's timer runs out during the check.
	mayBeTimer bool
	// sameCountry counts the probes in a row that have seen one country since the last check.
	sameCountry int
	// relapses counts how often a rotating endpoint has passed a check. Each time doubles the wait for
	// the next, because an endpoint with few addresses can pass by chance.
	relapses int
}

// needsCheck reports whether further connections must confirm exit. A rotating endpoint is checked
// again now and then, because it can have become sticky, or a timer can have run out in each check.
func (h *exitHistory) needsCheck(exit string) bool {
	if h.rotates {
		return h.mayBeTimer || h.sameCountry >= stableExit<<h.relapses
	}
	return h.isNew(exit)
}

func (h *exitHistory) isNew(exit string) bool { return exit != h.lastIPv4 && exit != h.lastIPv6 }

func (h *exitHistory) remember(exit string) {
	if isIPv6(exit) {
		h.lastIPv6 = exit
	} else if exit != "" {
		h.lastIPv4 = exit
	}
}

// observe records the successful probe r. countryChanged compares r with the probe before it, and
// exitVaries is that of the verdict.
func (h *exitHistory) observe(r *Result, countryChanged, exitVaries bool) {
	h.remember(r.Exit)
	h.sameCountry++
	if countryChanged || r.compared {
		h.sameCountry = 0
	}

	switch {
	case r.comparison.Rotates:
		h.mayBeTimer = !h.rotates && r.comparison.sameCountry
		h.rotates = true
	case h.rotates && (r.comparison.Confirmed || !exitVaries):
		h.rotates, h.mayBeTimer = false, false
		h.relapses++
	}
}

// countryTracker decides which of the countries that probes observe goes into the verdict. It follows
// the same rule as exitTracker does for addresses, so a country that keeps changing is left empty.
type countryTracker struct {
	exits   exitHistory
	changes exitTracker
	// country is that of the last probe, confirmed or not. It is "" while varies is set.
	country string
	varies  bool
}

// restore continues from the stored verdict v. That does not say why an address varies, so one without
// a country counts as rotating until it is checked again.
func (t *countryTracker) restore(v *fleet.Verdict) {
	t.exits.remember(v.Exit)
	t.exits.rotates = v.ExitVaries && v.Country == ""
}

// observe records the successful probe r, whose address v already reflects, and reports whether it
// changed v.
func (t *countryTracker) observe(v *fleet.Verdict, r *Result) (changed bool) {
	country, unconfirmed := v.Country, v.Unconfirmed
	isNewExit := r.Exit != "" && t.exits.isNew(r.Exit)
	t.exits.observe(r, r.Country != t.changes.last, v.ExitVaries)
	if r.Country != "" {
		t.changes.follow(&t.country, &t.varies, r.Country)
	}

	v.Unconfirmed = fleet.UnconfirmedCountry{}
	switch {
	case t.exits.rotates: // One probe says nothing about the endpoint's other exits.
		v.Country = ""
		v.Unconfirmed.Rotates = true
	case r.Country == "":
		if isNewExit && v.ExitVaries { // The last country was that of another address.
			v.Country = ""
		}
	case r.compared && r.comparison.IsInconclusive() && t.country != v.Country:
		// One connection is too little to give a proxy a country, but enough to take one away.
		v.Country = ""
		v.Unconfirmed = fleet.UnconfirmedCountry{Seen: true, Status: r.comparison.Status}
	default:
		v.Country = t.country
	}
	return v.Country != country || v.Unconfirmed != unconfirmed
}
