package policy

import "slices"

// Filter selects proxies. The zero value selects all.
type Filter struct {
	// Namespaces is empty for all namespaces.
	Namespaces []string
	// Selector holds attributes that a proxy must all have, with these values.
	Selector map[string]string
}

// Matches reports whether f selects a proxy with that namespace and those attributes.
func (f Filter) Matches(namespace string, attributes map[string]string) bool {
	if len(f.Namespaces) > 0 && !slices.Contains(f.Namespaces, namespace) {
		return false
	}
	for key, want := range f.Selector {
		if got, ok := attributes[key]; !ok || got != want {
			return false
		}
	}
	return true
}
