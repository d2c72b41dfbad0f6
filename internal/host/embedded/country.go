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

// withoutCountry returns the proxies that selector leaves out only because probes have not given
// them a country.
func (in *Instance) withoutCountry(selector map[string]string) []*fleet.Proxy {
	if _, asked := selector[policy.Country]; !asked {
		return nil
	}
	return slices.DeleteFunc(in.uncordoned(policy.WithoutCountry(selector)), func(p *fleet.Proxy) bool {
		_, stated := p.Attributes[policy.Country]
		return stated || !p.ObservesCountry() || p.ObservedCountry() != ""
	})
}

// MissingCountries counts, by cause, the proxies that selector leaves out because they have no
// country after their first probe. Each cause can follow "because". It needs Options.KeepFailures.
func (in *Instance) MissingCountries(selector map[string]string) map[string]int {
	proxies := in.withoutCountry(selector)
	failedProbes := "of failed probes, like this: " + in.probes.failuresOf(proxies).Message

	counts := map[string]int{}
	for _, p := range proxies {
		switch unconfirmed := p.Verdict.Unconfirmed; {
		case unconfirmed.Seen:
			counts[fleet.FailedRepeats(unconfirmed.Status)]++
		case unconfirmed.Rotates:
			counts["the address has changed between connections; a sticky port gets its country from a later probe"]++
		case p.Failure().Message != "":
			counts[failedProbes]++
		case p.Verdict.Health == fleet.Healthy:
			counts["the probe URL names none, or a changing one"]++
		}
	}
	return counts
}
