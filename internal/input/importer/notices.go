package importer

import (
	"fmt"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// notify prints a notice, unless it is empty.
func notify(stderr io.Writer, notice string) {
	if notice != "" {
		fmt.Fprintln(stderr, notice)
	}
}

// testedProxies is the size of the largest fleet that has been measured. See
// docs/guides/external-proxies.md.
const testedProxies = 10_000

// sizeNotice returns a warning if that number of Proxies is more than has been tested, and "" otherwise.
func sizeNotice(proxies int) string {
	if proxies <= testedProxies {
		return ""
	}
	return fmt.Sprintf("Warning: this import results in %d Proxies, and at most %d have been tested. The API server may run out of memory, "+
		"above all that of epx up. Consider importing only a part of the list.", proxies, testedProxies)
}

// countryNotice returns a notice if an entry's country is not a two-letter code, and "" otherwise.
// The values are not converted, because existing selectors may use them.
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
			notice = fmt.Sprintf(start+"a code such as country=de will not match %s. Select it with country=%[1]s.",
				name)
		}
	}
	return notice
}

// skippedNotice returns a warning that names the skipped entries, or "" if there are none.
func skippedNotice(skipped proxylist.Problems) string {
	if len(skipped) == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: skipped %d of the list's entries:\n%s", len(skipped), skipped)
}
