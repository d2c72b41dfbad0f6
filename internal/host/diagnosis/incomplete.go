package diagnosis

import (
	"math"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Responded estimates how many inspected requests got a response from a site, whole or not. It is
// the base of shares and means. The usage does not say why a request failed, so a failure counts if
// a response is left that was neither blocked nor a page.
func Responded(r client.UsageResults, failures int64) int64 {
	return r.Requests() + max(0, min(failures, r.Tries-r.BlockedTries-r.OK))
}

// incomplete estimates how many requests have failed after a normal response had begun.
func incomplete(row *client.ActivityRow) int64 {
	seen := row.Inspected
	if seen == nil {
		return 0
	}

	var rejected int64
	for _, r := range row.Rejections {
		rejected += r.Tries
	}

	// A gateway counts only a limited number of symptoms, so the rejections can be too few.
	blocked := int64(math.Round((seen.BannedShare + seen.RateLimitedShare) * float64(seen.Tries)))
	undelivered := seen.Tries - max(rejected, blocked) - seen.Controls - seen.OK
	return max(0, min(row.Failures-seen.ServerErrors, undelivered))
}

// noWholePage is for a site that responds normally, while every body breaks off or every client leaves.
func (d describer) noWholePage() clause {
	if d.seen.OK > 0 || incomplete(d.row) == 0 {
		return clause{}
	}
	return clause{"responses begin, but no page reaches its client whole", seeFailedRequests}
}
