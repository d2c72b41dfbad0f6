package proxylist

import (
	"strings"
	"sync"

	"golang.org/x/text/language"
	"golang.org/x/text/language/display"
)

// countryCodes maps the slugs of English names and of three-letter codes to two-letter codes in
// lower case.
var countryCodes = sync.OnceValue(func() map[string]string {
	codes := map[string]string{
		"united-states-of-america": "us",
		"russian-federation":       "ru",
		"czech-republic":           "cz",
		"hong-kong":                "hk",
		"korea":                    "kr",
	}

	names := display.English.Regions()
	for first := 'a'; first <= 'z'; first++ {
		for second := 'a'; second <= 'z'; second++ {
			code := string([]rune{first, second})
			region, err := language.ParseRegion(code)
			if err == nil && region.IsCountry() && region.Canonicalize() == region && names.Name(region) != "" {
				codes[Slug(names.Name(region))] = code
				codes[Slug(region.ISO3())] = code
			}
		}
	}
	return codes
})

// CountryCode returns the lower-case two-letter code for a country's English name or three-letter
// code, or "" for other text.
func CountryCode(name string) string { return countryCodes()[Slug(name)] }

// ParseCountry is CountryCode, but also accepts a two-letter code in any case.
func ParseCountry(text string) string {
	if len(text) != 2 {
		return CountryCode(text)
	}
	region, err := language.ParseRegion(text)
	if region = region.Canonicalize(); err != nil || !region.IsCountry() {
		return ""
	}
	return strings.ToLower(region.String())
}

// StatesOtherCountry reports whether stated names another country than the code observed. A value
// such as "europe" names none.
func StatesOtherCountry(stated, observed string) bool {
	code := ParseCountry(stated)
	return code != "" && observed != "" && code != observed
}

// isCountryCode accepts two letters in any case.
func isCountryCode(text string) bool {
	if len(text) != 2 {
		return false
	}
	region, err := language.ParseRegion(strings.ToUpper(text))
	return err == nil && region.IsCountry()
}
