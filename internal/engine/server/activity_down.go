package server

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// A page that is reported within pageReportDelay of the start of an outage may have been served
	// before the outage.
	pageReportDelay = 3 * time.Second
	// pageShowsUp is how long a served page counts as evidence that its site is not down.
	pageShowsUp = time.Minute
)

// correctDown returns the findings, corrected where a gateway has concluded that a site is down
// although the site has served a page since. That is needed because a gateway knows only its own
// exits in one namespace, and keeps a finding for a while after its last request. lastPage returns
// when a target last served a page, or the zero time if it has served none.
func correctDown(
	findings []client.SiteFinding, lastPage func(target string) time.Time, now time.Time,
) (corrected []client.SiteFinding) {
	for _, f := range findings {
		if f.Conclusion != string(gatewayapi.Down) {
			corrected = append(corrected, f)
			continue
		}

		sincePage := now.Sub(lastPage(f.Target))
		alreadyFailing := func(other client.SiteFinding) bool {
			return other.Namespace == f.Namespace && other.Target == f.Target &&
				other.Conclusion == string(gatewayapi.Failing)
		}
		switch {
		case sincePage.Seconds() >= f.Seconds-pageReportDelay.Seconds(): // no page has come since the outage began
		case sincePage > pageShowsUp:
			f.Seconds = sincePage.Round(time.Millisecond).Seconds()
		case f.PausedExits > 0 && !slices.ContainsFunc(findings, alreadyFailing):
			f.Conclusion = string(gatewayapi.Failing)
		default:
			continue
		}
		corrected = append(corrected, f)
	}
	return corrected
}
