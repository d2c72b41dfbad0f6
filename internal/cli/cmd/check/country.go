package check

import (
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// countryField matches a country in JSON, or in the lines of Cloudflare's trace.
var countryField = regexp.MustCompile(`(?im)(?:"(?:cc|country(?:_?(?:code|iso|name))?)"\s*:\s*"|^loc=)([a-z ]{2,60})(?:"|\r?$)`)

// countryIn returns the lower-case code of the country that a "what is my IP" page names, or "".
func countryIn(page []byte) string {
	for _, field := range countryField.FindAllSubmatch(page, -1) {
		name := strings.TrimSpace(string(field[1]))
		if len(name) == 2 {
			return strings.ToLower(name)
		}
		if code := proxylist.CountryCode(name); code != "" {
			return code
		}
	}
	return ""
}
