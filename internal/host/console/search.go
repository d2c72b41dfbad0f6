package console

import (
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/idna"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxValueWords bounds the words of one value in a search, such as city=Rio de Janeiro.
const maxValueWords = 5

var (
	// mayHavePassword matches a word with an at sign, or with more fields than a host and a port.
	mayHavePassword = regexp.MustCompile(`@|[:,;|\t].*[:,;|\t]`)
	partOfIPv6      = regexp.MustCompile(`^\[?[[:xdigit:]]{0,4}(:[[:xdigit:]]{0,4})+(\](:\d*)?)?$`)
	// hostInLine captures a host name before a port or a path, or after an at sign.
	hostInLine = regexp.MustCompile(`((?:[\w-]+\.)+[\w-]+)(?:[:,;|\t]\d|/)|@((?:[\w-]+\.)+[\w-]+)`)
)

// searchOf returns what may be shown of a search. A URL or a line of a list stands for its host and
// port, and loses its credentials. A result is its own search.
func searchOf(typed string) string {
	if e, _ := proxylist.ParseProxy(typed); e.Host != "" { // Its credentials need not be valid.
		return e.Address()
	}

	words := strings.Split(typed, " ")
	for i, word := range words {
		if u, err := url.Parse(word); err == nil && u.Host != "" {
			words[i] = u.Host
		}
		if mayHavePassword.MatchString(words[i]) && !partOfIPv6.MatchString(words[i]) {
			// An import would reject this line, so even its port could be the password.
			if host := hostInLine.FindStringSubmatch(typed); host != nil {
				return host[1] + host[2]
			}
			return "(hidden)"
		}
	}
	return strings.Join(words, " ")
}

// searchTerms returns the words of a search for proxies, in lower case.
func searchTerms(search string) []string { return strings.Fields(strings.ToLower(clip(search))) }

// matches reports whether r fits every term: key=value is a whole attribute, choice, group, namespace
// or provider, and anything else is part of any name.
func (r *proxyRow) matches(terms []string) bool {
	for len(terms) > 0 {
		n := r.matchingWords(terms)
		if n == 0 {
			return false
		}
		terms = terms[n:]
	}
	return true
}

// matchingWords returns how many of the first terms make up one that r fits, or 0. A value can have
// spaces and accents, which an import removes.
func (r *proxyRow) matchingWords(terms []string) int {
	key, first, isPair := strings.Cut(terms[0], "=")
	if !isPair {
		if r.hasPart(terms[0]) {
			return 1
		}
		return 0
	}

	values := r.valuesOf(key)
	for n := min(len(terms), maxValueWords); n > 0; n-- {
		value := strings.Join(append([]string{first}, terms[1:n]...), " ")
		slug := proxylist.Slug(value)
		isValue := func(own string) bool {
			return strings.EqualFold(own, value) || slug != "" && strings.EqualFold(strings.ReplaceAll(own, "_", "-"), slug)
		}
		if slices.ContainsFunc(values, isValue) || n == 1 && satisfies(r.Proxy, key, value) {
			return n
		}
	}
	return 0
}

// hasPart reports whether term is part of a name or of a value of r.
func (r *proxyRow) hasPart(term string) bool {
	values := slices.AppendSeq([]string{r.ObservedCountry, r.Provider}, maps.Values(r.Attributes))
	for _, choices := range selectable(r.Proxy) {
		values = append(values, choices...)
	}

	has := func(texts []string, part string) bool {
		return part != "" && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), part) })
	}
	return has(r.names(), term) || has(values, term) || has(values, proxylist.Slug(term))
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

// nameSearch is a search for sites, or for the rows of a bill.
type nameSearch struct {
	// text is in lower case.
	text string
	// host is the canonical form of the host name that text begins with, or else text.
	host string
}

func nameSearchOf(v *view) nameSearch {
	text := strings.ToLower(strings.TrimSpace(v.Query.Get("q")))
	name, _, _ := strings.Cut(text, "/")
	if withoutPort, _, err := net.SplitHostPort(name); err == nil {
		name = withoutPort
	}

	// The key of a group has slashes too, but no dot before them.
	if host, err := client.CanonicalTarget(name); err == nil && strings.ContainsAny(host, ".:") {
		return nameSearch{text: text, host: host}
	}
	return nameSearch{text: text, host: text}
}

func (s nameSearch) matches(name string) bool {
	accented, _ := idna.ToUnicode(name) // After an error, the result still has the other labels.
	return strings.Contains(strings.ToLower(accented), s.text) || strings.Contains(strings.ToLower(name), s.host)
}
