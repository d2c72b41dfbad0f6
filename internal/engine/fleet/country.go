package fleet

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// ObservesCountry reports whether the probes of p read its country. One probe says nothing about
// the other exits of a rotating proxy.
func (p *Proxy) ObservesCountry() bool { return p.Probe.ObserveExit && p.Rotating == nil }

// ObservedCountry returns the country that probes have observed, or "" if it is unknown.
func (p *Proxy) ObservedCountry() string {
	if !p.ObservesCountry() {
		return ""
	}
	return p.Verdict.Country
}

// FallbackCountry returns the observed country, which selectors use if p has no country attribute.
// It returns "" if p has that attribute.
func (p *Proxy) FallbackCountry() string {
	if _, stated := p.Attributes[policy.Country]; stated {
		return ""
	}
	return p.ObservedCountry()
}

// CountryHint explains why f selects no proxy if the country in f is the cause, and otherwise
// returns "". The hint names only the countries of proxies that the rest of f selects.
func (s *Store) CountryHint(f policy.Filter) string {
	// A token that is bound to a country must not learn which other countries have proxies.
	if _, asked := f.Selector[policy.Country]; !asked || f.StatedOnly {
		return ""
	}

	rest := policy.Filter{Namespaces: f.Namespaces, Selector: policy.WithoutCountry(f.Selector)}
	others := slices.DeleteFunc(s.Select("", rest.Selector), func(p *Proxy) bool { return !p.Passes(rest) })
	if len(others) == 0 || slices.ContainsFunc(others, func(p *Proxy) bool { return p.Passes(f) }) {
		return ""
	}

	var countries []string
	for _, p := range others {
		countries = append(countries, policy.Countries(p.Attributes, p.Rotating.Selectable(), p.ObservedCountry())...)
	}
	if len(countries) == 0 && slices.ContainsFunc(others, (*Proxy).ObservesCountry) {
		return "no probe has observed a country; the probe URL must return the caller's address and country, " +
			"and an endpoint that rotates gets none"
	}
	return policy.CountryHint(f.Selector[policy.Country], countries)
}
