package run

import (
	"fmt"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
)

// shortfall returns "" if the crawl meets the limits of the flags.
func (o *Options) shortfall(d *summary.Document, got losses.Yield) (_ summary.Outcome, reason string) {
	u := &o.unattended
	least, why := u.minPages.Pages(d.Job.Median)
	switch {
	case u.maxLost.IsExceededBy(&d.Lost):
		return summary.TooManyLost, fmt.Sprintf("--max-lost is %s", &u.maxLost)
	case u.maxLost.IsSet() && d.Incomplete:
		return summary.TooManyLost, "--max-lost cannot be checked without all of its requests"
	case float64(got.Pages) < least && d.Incomplete:
		return summary.TooFewPages, "--min-pages cannot be checked without all of its requests"
	case float64(got.Pages) < least:
		return summary.TooFewPages, fmt.Sprintf("it has got %s, and %s", describeYield(got), why)
	case got.Pages == 0 && u.maxLost.IsSet() && !o.given("min-pages"):
		return summary.TooFewPages, fmt.Sprintf("it has got %s; --max-lost needs one, unless you add --min-pages 0", describeYield(got))
	}
	return "", ""
}

// describeYield counts the pages, and names the responses that do not count.
func describeYield(got losses.Yield) string {
	var kinds []string
	add := func(has bool, kind string) {
		if has {
			kinds = append(kinds, kind)
		}
	}
	add(got.ClientErrors > 0, fmt.Sprintf("%d with a 4xx status", got.ClientErrors))
	add(got.Redirects > 0, output.Counted(int(got.Redirects), "redirect", "redirects"))
	add(got.Incidental.CommonTarget, "a page to which many URLs lead")
	add(got.Incidental.Robots, "robots.txt")
	add(got.Incidental.Uploads, "uploads")

	text := output.Counted(int(got.Pages), "page", "pages") + " through the gateway"
	if len(kinds) > 0 {
		text += " apart from " + strings.Join(kinds, " and ")
	}
	return text
}
