package policy

import "slices"

// Filter selects proxies. The zero value selects all.
type Filter struct {
	// Namespaces lists the namespaces whose proxies are selected. Empty means all namespaces.
	Namespaces []string
	// Selector holds attributes that a proxy must all have, with these values.
	Selector map[string]string
	// StatedOnly says that an observed country does not satisfy the selector. It is set wherever a
	// token names the country, because the page that a health probe fetches must not be able to
	// widen a client's access.
	StatedOnly bool
}

// Matches reports whether f selects a proxy with that namespace, those attributes and those choices.
// observedCountry counts only if the attributes have no country, and is "" if it is unknown.
func (f Filter) Matches(namespace string, attributes map[string]string, choices Choices, observedCountry string) bool {
	if len(f.Namespaces) > 0 && !slices.Contains(f.Namespaces, namespace) {
		return false
	}

	for key, want := range f.Selector {
		got, ok := attributes[key]
		if !ok && key == Country && !f.StatedOnly {
			got, ok = observedCountry, observedCountry != ""
		}
		if (!ok || got != want) && !choices.Admits(key, want) {
			return false
		}
	}
	return true
}

// AnyValue is the value in Choices that allows every value that consists of letters and digits.
// Other characters are not allowed, because vendors use them to separate parameters.
const AnyValue = "*"

// Choices maps attribute keys, such as the country, to the values that a client may select on a
// rotating proxy. The proxy passes the selected value on to its vendor.
type Choices map[string][]string

// Admits reports whether a client may select value for the attribute key.
func (c Choices) Admits(key, value string) bool {
	for _, admitted := range c[key] {
		if admitted == AnyValue && alphanumeric(value) || admitted != AnyValue && admitted == value {
			return true
		}
	}
	return false
}

func alphanumeric(s string) bool {
	for _, c := range []byte(s) {
		if (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') {
			return false
		}
	}
	return s != ""
}
