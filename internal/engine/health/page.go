package health

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

const (
	// maxPageDepth is how many objects and arrays may lie between a JSON page and a field that is read.
	maxPageDepth = 4
	// maxCountryBytes bounds the text that is looked up as the name of a country.
	maxCountryBytes = 60
)

// These lists have names of JSON fields in lower case and without underscores.
var (
	// addressFields hold the caller's address. An earlier name wins.
	addressFields = []string{"ip", "origin", "ipaddress", "ipaddr", "query"}
	countryFields = []string{"cc", "country", "countrycode", "countryiso", "countryname"}
	// countryObjectFields name the country inside an object that is called country.
	countryObjectFields = []string{"code", "isocode", "alpha2", "name"}
	locationObjects     = []string{"location", "geo", "geolocation"}
	// ownerObjects describe the owner of the network, who can be registered in another country.
	ownerObjects = []string{"asn", "as", "autonomoussystem", "isp", "org", "organization", "company", "whois", "abuse"}
)

// ExitIn returns the caller's address from the body of a "what is my IP" service in canonical form,
// or "".
func ExitIn(body []byte) string {
	exit, _ := readPage(body)
	return exit
}

// readPage returns the caller's address and the lower-case code of its country from the body of a
// "what is my IP" service. Either can be "". A page without an address does not describe its caller,
// so a country on it is ignored.
func readPage(body []byte) (exit, country string) {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if json.Valid(body) {
		page := parseJSONPage(body)
		exit, country = page.exit(), page.country()
	} else {
		exit = address(cmp.Or(lineValue(body, "ip="), string(body)))
		country = countryCode(lineValue(body, "loc="))
	}

	if exit == "" {
		return "", ""
	}
	return exit, country
}

// lineValue returns the rest of the first line that has the prefix, as in Cloudflare's trace.
func lineValue(body []byte, prefix string) string {
	for line := range bytes.Lines(body) {
		if value, ok := bytes.CutPrefix(line, []byte(prefix)); ok {
			return string(value)
		}
	}
	return ""
}

func address(text string) string {
	a, err := netip.ParseAddr(strings.TrimSpace(text))
	if a = a.Unmap(); err != nil || a.Zone() != "" || a.IsUnspecified() {
		return ""
	}
	return a.String()
}

func countryCode(text string) string {
	if text = strings.TrimSpace(text); text == "" || len(text) > maxCountryBytes {
		return ""
	}
	return proxylist.ParseCountry(text)
}

// jsonPage has the strings of a JSON page in their order, without those in ownerObjects.
type jsonPage []jsonField

type jsonField struct {
	// parents names the objects and arrays around the field, the outermost first. An element of an
	// array has the name "".
	parents []string
	name    string
	value   string
}

// parseJSONPage parses body, which must be valid JSON.
func parseJSONPage(body []byte) jsonPage {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber() // a number that is too large for a float64 would be an error

	var page jsonPage
	if token, _ := decoder.Token(); token == json.Delim('{') {
		page.addFields(decoder, nil, true)
	}
	return page
}

// addFields reads the rest of the object or array that the decoder has just opened.
func (p *jsonPage) addFields(decoder *json.Decoder, parents []string, isObject bool) {
	for decoder.More() {
		var name string
		if isObject {
			key, _ := decoder.Token()
			name, _ = key.(string)
			name = strings.ReplaceAll(strings.ToLower(name), "_", "")
		}

		if len(parents) > maxPageDepth || slices.Contains(ownerObjects, name) {
			if decoder.Decode(new(json.RawMessage)) != nil {
				return
			}
			continue
		}

		token, err := decoder.Token()
		if err != nil {
			return
		}
		switch value := token.(type) {
		case string:
			*p = append(*p, jsonField{parents: parents, name: name, value: value})
		case json.Delim:
			p.addFields(decoder, append(slices.Clip(parents), name), value == '{')
		}
	}
	_, _ = decoder.Token() // the closing bracket
}

// exit returns the address at the top level, or else the one a level down. If objects there name
// different addresses, such as a client's and a server's, it is unknown which is the caller's.
func (p jsonPage) exit() string {
	for depth := range 2 {
		for _, name := range addressFields {
			switch found := p.addresses(depth, name); {
			case len(found) == 1:
				return found[0]
			case len(found) > 1:
				return ""
			}
		}
	}
	return ""
}

// addresses returns the different addresses in the fields with that depth and name.
func (p jsonPage) addresses(depth int, name string) []string {
	var found []string
	for _, f := range p {
		if len(f.parents) != depth || f.name != name {
			continue
		}

		// In the field origin, httpbin lists the X-Forwarded-For addresses before the address that
		// connected to it, so the last address is used.
		if name == "origin" {
			f.value = f.value[strings.LastIndexByte(f.value, ',')+1:]
		}
		if a := address(f.value); a != "" {
			found = append(found, a)
		}
	}
	return slices.Compact(found)
}

// country returns the country at the top level, or else that of a location, or else the least deeply
// nested one. Among equals, the first on the page wins.
func (p jsonPage) country() string {
	best, bestRank := "", 0
	for _, f := range p {
		rank, ok := f.countryRank()
		if !ok || best != "" && rank >= bestRank {
			continue
		}
		if code := countryCode(f.value); code != "" {
			best, bestRank = code, rank
		}
	}
	return best
}

// countryRank reports whether f is meant to name a country. A lower rank is more likely the exit's.
func (f jsonField) countryRank() (rank int, ok bool) {
	parents := f.parents
	last := len(parents) - 1
	switch {
	case last >= 0 && parents[last] == "country" && slices.Contains(countryObjectFields, f.name):
		parents = parents[:last] // country.code counts like country_code
	case !slices.Contains(countryFields, f.name):
		return 0, false
	}

	inLocation := slices.ContainsFunc(parents, func(name string) bool { return slices.Contains(locationObjects, name) })
	if len(parents) == 0 || inLocation {
		return len(parents), true
	}
	return maxPageDepth + len(parents), true
}
