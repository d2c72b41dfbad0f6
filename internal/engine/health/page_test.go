package health

import (
	"encoding/json"
	"net/netip"
	"regexp"
	"strings"
	"testing"
)

// addressPages have the shapes of public address services and of vendors' test pages. Each that has an
// address has 192.0.2.1.
var addressPages = map[string]struct {
	page      string
	noAddress bool
	country   string
}{
	"a trace":              {page: "ip=192.0.2.1\r\nloc=DE\r\n", country: "de"},
	"a name":               {page: `{"ip":"192.0.2.1","country":"Germany"}`, country: "de"},
	"a second field":       {page: `{"ip":"192.0.2.1","country":"?","country_iso":"NL"}`, country: "nl"},
	"UK":                   {page: `{"ip":"192.0.2.1","countryCode":"UK"}`, country: "gb"},
	"no country":           {page: `{"ip":"192.0.2.1"}`},
	"no address":           {page: `{"country":"DE"}`, noAddress: true},
	"an unknown country":   {page: "ip=192.0.2.1\nloc=XX\n"},
	"Tor":                  {page: "ip=192.0.2.1\nloc=T1\n"},
	"a continent":          {page: "ip=192.0.2.1\nloc=EU\n"},
	"a letter like s":      {page: "ip=192.0.2.1\nloc=\u017f\n"},
	"a second attribute":   {page: "ip=192.0.2.1\nloc=de,pool=other\n"},
	"markup":               {page: `{"ip":"192.0.2.1","country":"<script>de"}`},
	"a calling code":       {page: `{"ip":"192.0.2.1","country_code":"49"}`},
	"a huge number":        {page: `{"n":1e999,"ip":"192.0.2.1","cc":"DE"}`, country: "de"},
	"a page that is cut":   {page: `{"ip":"192.0.2.1","country":"DE"`, noAddress: true},
	"a search for text":    {page: `{"query":"shoes","country":"DE"}`, noAddress: true},
	"a list of addresses":  {page: `{"proxies":[{"ip":"192.0.2.1","country":"DE"}]}`, noAddress: true},
	"two nested addresses": {page: `{"server":{"ip":"192.0.2.9"},"client":{"ip":"192.0.2.1"}}`, noAddress: true},
	"the owner's address":  {page: `{"abuse":{"ip":"192.0.2.9"}}`, noAddress: true},

	"ip-api.com": {page: `{"status":"success","country":"Germany","countryCode":"DE","query":"192.0.2.1"}`, country: "de"},
	"db-ip.com":  {page: `{"ipAddress":"192.0.2.1","continentCode":"EU","countryCode":"DE"}`, country: "de"},
	"ipapi.is": {
		page: `{"ip":"192.0.2.1","datacenter":{"country":"FR"},"company":{"country":"US"},"asn":{"country":"us"},
			"location":{"country":"Germany","country_code":"DE"}}`,
		country: "de",
	},
	"a vendor's proxy and country objects": {
		page:    `{"proxy":{"ip":"192.0.2.1"},"city":{"code":"BE"},"country":{"code":"DE","continent":"Europe"}}`,
		country: "de",
	},
	"several databases": {
		page:    `{"ip":"192.0.2.1","providers":{"one":{"country":""},"two":{"country":"DE"},"three":{"country":"NL"}}}`,
		country: "de",
	},
	"a wrapped result": {
		page:    `{"data":{"asn":{"country":"US"},"carrier":{"country":"FR"},"ip":"192.0.2.1","country":"DE"}}`,
		country: "de",
	},
	"only the owner's country": {
		page: `{"ip":"192.0.2.1","asn":{"country":"US"},"company":{"country":{"code":"US"}},"abuse":{"country":"US"}}`,
	},
	"other names for the owner": {
		page: `{"ip":"192.0.2.1","isp":{"country":"US"},"as":{"country":"US"},"org":{"country":"US"},
			"organization":{"country":"US"},"autonomous_system":{"country":"US"},"whois":{"country":"US"}}`,
	},
	"the top level wins": {
		page:    `{"data":{"ip":"192.0.2.9"},"location":{"country":"NL"},"query":"192.0.2.1","country":"DE"}`,
		country: "de",
	},
	"deep nesting": {
		page:    `{"a":` + strings.Repeat("[", 500) + strings.Repeat("]", 500) + `,"ip":"192.0.2.1","cc":"DE"}`,
		country: "de",
	},
}

func TestProbe_ReadsTheExitsOwnAddressAndCountryFromAPage(t *testing.T) {
	for name, c := range addressPages {
		p := proxy("a", observing(serve(t, says("HTTP/1.1 200 OK\r\n\r\n"+c.page))))
		got := NewProber(ProberOptions{}).Probe(t.Context(), TargetOf(p))

		want := "192.0.2.1"
		if c.noAddress {
			want = ""
		}
		if !got.OK || got.Exit != want || got.Country != c.country {
			t.Errorf("%s: the exit is %q in %q (%s), want %q in %q",
				name, got.Exit, got.Country, got.Message, want, c.country)
		}
	}
}

func FuzzCountry(f *testing.F) {
	for _, c := range addressPages {
		f.Add(c.page)
	}
	code := regexp.MustCompile(`^([a-z]{2})?$`)

	f.Fuzz(func(t *testing.T, page string) {
		exit, country := readPage([]byte(page))
		if !code.MatchString(country) || exit == "" && country != "" {
			t.Errorf("%q has the country %q at the address %q", page, country, exit)
		}
		if a, err := netip.ParseAddr(exit); exit != "" && (err != nil || a.String() != exit) {
			t.Errorf("%q has the address %q", page, exit)
		}

		// Nothing in a nested object may override the top level, and nothing in the owner's may count.
		nested := `{"data":` + page + `,"ip":"192.0.2.7","country":"SE"}`
		owned := `{"asn":` + page + `,"ip":"192.0.2.7"}`
		if !json.Valid([]byte(page)) || !json.Valid([]byte(nested)) {
			return
		}
		for outer, want := range map[string]string{nested: "se", owned: ""} {
			if exit, country := readPage([]byte(outer)); exit != "192.0.2.7" || country != want {
				t.Errorf("%q has the country %q at the address %q", outer, country, exit)
			}
		}
	})
}
