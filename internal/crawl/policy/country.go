package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Country is the only attribute that probes can observe.
const Country = "country"

// shownCountries bounds the countries in a hint.
const shownCountries = 30

// WithoutCountry returns a copy of selector that leaves the country open.
func WithoutCountry(selector map[string]string) map[string]string {
	rest := maps.Clone(selector)
	delete(rest, Country)
	return rest
}

// Countries returns the countries by which a client can select a proxy.
func Countries(attributes map[string]string, choices Choices, observedCountry string) []string {
	if stated, ok := attributes[Country]; ok {
		return []string{stated}
	}
	if observedCountry != "" {
		return []string{observedCountry}
	}
	return choices[Country]
}

// CountryHint tells a client whose country matches nothing which countries there are, or else how
// to get some. countries may have duplicates.
func CountryHint(countries []string) string {
	countries = slices.Compact(slices.Sorted(slices.Values(countries)))
	if len(countries) == 0 {
		return "no proxy has a known country; set that attribute, or use --observe-exit (spec.healthCheck.observeExit) " +
			"with a probe URL that returns the caller's address and country"
	}

	hint := "the known countries are " + strings.Join(countries[:min(len(countries), shownCountries)], ", ")
	if more := len(countries) - shownCountries; more > 0 {
		hint += fmt.Sprintf(" and %d more", more)
	}
	return hint
}
