package diagnosis

import "github.com/egress-proxies/egress-proxies-operator/pkg/client"

// AddResults adds more to sum.
func AddResults(sum *client.UsageResults, more client.UsageResults) {
	sum.OK += more.OK
	sum.Banned += more.Banned
	sum.RateLimited += more.RateLimited
	sum.Tries += more.Tries
	sum.BlockedTries += more.BlockedTries
}
