package diagnosis

import (
	"math"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// triesPerForbiddenURL is how often a gateway sends such a request. It reports only the number of
// requests.
const triesPerForbiddenURL = 2

// Shares are parts of a row's tries, from 0 to 1.
type Shares struct{ Banned, Limited float64 }

// SharesOf sorts the blocked tries by what they have turned out to mean. The API counts every
// refusal as banned, also that of a forbidden URL, and a 403 with which a site limits the rate.
func SharesOf(row *client.ActivityRow) Shares {
	seen := row.Inspected
	if seen == nil || seen.Tries == 0 {
		return Shares{}
	}

	refused := seen.BannedShare
	if seen.Forbidden > 0 {
		tries := float64(seen.Tries)
		refused = max(0, math.Round(refused*tries)-triesPerForbiddenURL*float64(seen.Forbidden)) / tries
	}

	switch cause := (describer{row: row}).blockCause(); {
	case row.Bans > 0:
	case cause == rateLimit:
		return Shares{Limited: min(1, seen.RateLimitedShare+refused)}
	case cause == forbiddenURLs:
		return Shares{Limited: seen.RateLimitedShare}
	}
	return Shares{Banned: refused, Limited: seen.RateLimitedShare}
}
