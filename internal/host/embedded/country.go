package embedded

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// NoCountryError says that no proxy has the country of a selector.
type NoCountryError struct {
	// Hint names the countries that there are, or says how to get some.
	Hint string
}

func (e *NoCountryError) Error() string { return "no proxy matches: " + e.Hint }

// noProxies returns the error for a selector that matches nothing.
func (in *Instance) noProxies(selector map[string]string) error {
	if hint := in.engine.Fleet.CountryHint(policy.Filter{Selector: selector}); hint != "" {
		return &NoCountryError{Hint: hint}
	}
	return ErrNoProxies
}

// awaited returns the proxies that a run waits for, and whether it may begin. A selector's country
// can still come to match the proxies that no probe has got through yet.
func (in *Instance) awaited(selector map[string]string, waited time.Duration) (proxies []*fleet.Proxy, ready bool) {
	if _, asked := selector[policy.Country]; !asked {
		proxies = in.uncordoned(selector)
		return proxies, enough(proxies, waited)
	}

	// One reading of the fleet serves all groups, so that a probe which ends meanwhile is not missed.
	var matching, unknown []*fleet.Proxy
	someObserved := false
	for _, p := range in.uncordoned(policy.WithoutCountry(selector)) {
		_, stated := p.Attributes[policy.Country]
		switch {
		case p.Matches(selector):
			matching = append(matching, p)
		case stated, !p.ObservesCountry():
		case p.ObservedCountry() == "" && p.Verdict.Health != fleet.Healthy:
			unknown = append(unknown, p)
		default:
			someObserved = true
		}
	}

	pending := slices.ContainsFunc(unknown, awaitsFirstProbe)
	switch {
	case len(matching) > 0:
		return matching, enough(matching, waited) && (!pending || waited >= settleForOne)
	case someObserved && (!pending || waited >= giveUpAfter):
		return nil, false
	}
	// If no probe succeeds at all, its failure says more than the missing country does.
	return unknown, false
}

func awaitsFirstProbe(p *fleet.Proxy) bool { return isProbed(p) && p.Failure().Message == "" }
