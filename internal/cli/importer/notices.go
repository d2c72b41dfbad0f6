package importer

import (
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/proxylist"
)

// countryNotice returns a notice if an entry's country is not a two-letter code, and "" otherwise. The values are not converted, because
// existing selectors may use them.
func countryNotice(entries []proxylist.Entry) string {
	const start = "Countries are imported as the list spells them, so "
	notice := ""
	for _, e := range entries {
		name := e.Attributes["country"]
		if len(name) <= 2 || name == "unknown" {
			continue
		}
		if code := proxylist.CountryCode(name); code != "" {
			return fmt.Sprintf(start+"country=%s will not match %s. Select it with country=%[2]s.", code, name)
		}
		if notice == "" {
			notice = fmt.Sprintf(start+"a code such as country=de will not match %s. Select it with country=%[1]s.", name)
		}
	}
	return notice
}
