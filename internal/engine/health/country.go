package health

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// countryField matches a country in JSON, or in the lines of Cloudflare's trace.
var countryField = regexp.MustCompile(`(?im)(?:"(?:cc|country(?:_?(?:code|iso|name))?)"\s*:\s*"|^loc=)([a-z ]{2,60})(?:"|\r?$)`)

// maxCountryFields bounds the work for a page that is full of such fields.
const maxCountryFields = 8

// countryIn returns the lower-case code of the country that a "what is my IP" page names, or "".
func countryIn(page []byte) string {
	for _, field := range countryField.FindAllSubmatch(page, maxCountryFields) {
		if code := proxylist.ParseCountry(strings.TrimSpace(string(field[1]))); code != "" {
			return code
		}
	}
	return ""
}

// probeAndConfirm makes one probe. If that shows a country at a new address, the country is kept only
// if further connections show the same address, because the endpoint may rotate without saying so.
// They are made at once, so that the first Healthy verdict has the country, and share one timeout.
func (e *Engine) probeAndConfirm(ctx context.Context, j *job, t Target) Result {
	r := e.probeOnce(ctx, j, t)
	isNewExit := r.Exit != "" && r.Exit != j.exit && !j.exitVaries
	if r.Country == "" || !isNewExit {
		return r
	}

	ctx, cancel := context.WithTimeout(ctx, cmp.Or(t.Probe.Timeout, v1alpha1.DefaultProbeTimeout))
	defer cancel()
	confirmed, rotates := CompareExits(r.Exit, func() string { return e.probeOnce(ctx, j, t).Exit })
	if !confirmed {
		r.Country, r.rotates = "", rotates
	}
	return r
}

// countryTracker decides which of the countries that probes observe goes into the verdict. It follows
// the same rule as exitTracker does for addresses, so a country that keeps changing is left empty.
type countryTracker struct {
	changes exitTracker
	varies  bool
}

// observe records the country of a successful probe, or "" if its page names none, and reports
// whether it changed v.
func (t *countryTracker) observe(v *fleet.Verdict, country string) (changed bool) {
	before := v.Country
	switch {
	case v.ExitVaries: // One probe says nothing about the endpoint's other exits.
		v.Country = ""
	case country != "":
		t.changes.follow(&v.Country, &t.varies, country)
	}
	return v.Country != before
}
