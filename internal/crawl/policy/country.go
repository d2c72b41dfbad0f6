package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Country is the key of the attribute for a proxy's country. It is the only attribute that health
// probes can observe.
const Country = "country"

// shownCountries is the largest number of countries that CountryHint lists.
const shownCountries = 30

// WithoutCountry returns a copy of selector without the country, so that it matches any country.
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

// CountryHint returns a hint for a client whose selected country matches no proxy. The hint lists
// the known countries or, if there are none, says how to give proxies a country. countries may have
// duplicates.
func CountryHint(selected string, countries []string) string {
	countries = slices.Compact(slices.Sorted(slices.Values(countries)))
	if len(countries) == 0 {
		return "no proxy has a known country; set that attribute, or use --observe-exit (spec.healthCheck.observeExit) " +
			"with a probe URL that returns the caller's address and country"
	}

	hint := "the known countries are " + strings.Join(countries[:min(len(countries), shownCountries)], ", ")
	if more := len(countries) - shownCountries; more > 0 {
		hint += fmt.Sprintf(" and %d more", more)
	}
	if meant := meantCountry(selected, countries); meant != selected {
		hint += "; use " + Country + "=" + meant + " instead"
	}
	return hint
}

// meantCountry returns the spelling that selected has among the known countries. If it has none, the
// result is selected itself, or gb for uk.
func meantCountry(selected string, known []string) string {
	if slices.Contains(known, selected) {
		return selected
	}

	for _, country := range known {
		if isoSpelling(country) == isoSpelling(selected) {
			return country
		}
	}
	if strings.EqualFold(selected, "uk") {
		return isoSpelling(selected)
	}
	return selected
}

// isoSpelling returns a country's code as probes report it. ISO 3166 has gb for the United Kingdom.
func isoSpelling(code string) string {
	if strings.EqualFold(code, "uk") {
		return "gb"
	}
	return strings.ToLower(code)
}
