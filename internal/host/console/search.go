package console

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// searchTerms returns the words of a search for proxies, in lower case. A URL stands for its host and port.
func searchTerms(search string) []string {
	terms := strings.Fields(strings.ToLower(clip(search)))
	for i, term := range terms {
		if u, err := url.Parse(term); err == nil && u.Host != "" {
			terms[i] = u.Host
		}
	}
	return terms
}

// matches reports whether r fits every term: key=value is a whole attribute, choice, group, namespace
// or provider, and anything else is part of any name.
func (r *proxyRow) matches(terms []string) bool {
	return !slices.ContainsFunc(terms, func(term string) bool {
		if key, value, isPair := strings.Cut(term, "="); isPair {
			isValue := func(own string) bool { return strings.EqualFold(own, value) }
			return !slices.ContainsFunc(r.valuesOf(key), isValue) && !satisfies(r.Proxy, key, value)
		}

		texts := slices.AppendSeq(append(r.names(), r.ObservedCountry, r.Provider), maps.Values(r.Attributes))
		for _, choices := range selectable(r.Proxy) {
			texts = append(texts, choices...)
		}
		return !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), term) })
	})
}

// names returns what identifies the proxy.
func (r *proxyRow) names() []string { return []string{r.Key, r.Name, r.ExitAddress, r.Address(), r.IP} }

// valuesOf returns the values that the proxy has or offers for a key in lower case.
func (r *proxyRow) valuesOf(key string) (values []string) {
	for name, value := range r.Attributes {
		if strings.EqualFold(name, key) {
			values = append(values, value)
		}
	}
	for name, choices := range selectable(r.Proxy) {
		if strings.EqualFold(name, key) {
			values = append(values, choices...)
		}
	}

	switch kind, group, _ := strings.Cut(r.Group, "/"); {
	case key == kind:
		return append(values, group)
	case key == "namespace":
		return append(values, r.Namespace)
	case key == policy.Country && len(values) == 0: // As in a selector, a stated country comes first.
		return append(values, r.ObservedCountry)
	case key == "provider":
		return append(values, r.Provider)
	}
	return values
}

// exactFirst moves the proxies to the front that one of the terms names in full.
func exactFirst(rows []*proxyRow, terms []string) []*proxyRow {
	if len(terms) == 0 {
		return rows
	}

	var exact, others []*proxyRow
	for _, r := range rows {
		if slices.ContainsFunc(r.names(), func(name string) bool { return slices.Contains(terms, strings.ToLower(name)) }) {
			exact = append(exact, r)
		} else {
			others = append(others, r)
		}
	}
	return append(exact, others...)
}
