package server

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"

// target checks that host is in its canonical spelling, so that a cooldown is set and looked up
// under the same name.
func target(member, host string) *apiError {
	if !hostlist.IsCanonical(host) {
		return invalid("%s must be a host name of lower-case letters, digits, hyphens and underscores, without scheme, port and trailing dot "+
			"(internationalised names as xn--…), or an IP address", member)
	}
	return nil
}
