package fleet

import (
	"fmt"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// UnconfirmedCountry says why a country that a probe has seen does not count.
type UnconfirmedCountry struct {
	// Seen says that the connections that were to confirm its address have failed.
	Seen bool
	// Rotates says that they have shown another address.
	Rotates bool
	// Status is the HTTP status with which those connections were rejected, or 0.
	Status int
}

// FailedRepeats says why an address is unconfirmed, and names the remedy. status is as in
// UnconfirmedCountry.
func FailedRepeats(status int) string {
	cause := "failed"
	if status != 0 {
		cause = fmt.Sprintf("got the status %d", status)
	}
	return "immediate repeats of the probe " + cause + "; use a probe URL that allows four requests in a row for each proxy"
}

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

	hint, unconfirmed := policy.CountryHint(f.Selector[policy.Country], countries), unconfirmedHint(others)
	switch {
	case unconfirmed != "" && len(countries) == 0:
		return unconfirmed
	case unconfirmed != "":
		return hint + "; " + unconfirmed
	case len(countries) == 0 && slices.ContainsFunc(others, (*Proxy).ObservesCountry):
		return "no probe has observed a country; the probe URL must return the caller's address and country, " +
			"and an endpoint that rotates gets none"
	}
	return hint
}

// unconfirmedHint says why some of the proxies have no country although a probe has seen one, or
// returns "". It quotes no probe's message, because that can name an endpoint.
func unconfirmedHint(proxies []*Proxy) string {
	seen, status := false, 0
	for _, p := range proxies {
		if _, stated := p.Attributes[policy.Country]; !stated && p.ObservesCountry() {
			seen = seen || p.Verdict.Unconfirmed.Seen
			status = max(status, p.Verdict.Unconfirmed.Status)
		}
	}
	if !seen {
		return ""
	}
	return "an observed country is not confirmed yet, because " + FailedRepeats(status)
}
