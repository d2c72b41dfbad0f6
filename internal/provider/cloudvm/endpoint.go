package cloudvm

import (
	"net/netip"
	"net/url"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// CheckEndpoint validates the optional key "endpoint". It rejects plain HTTP to other hosts, which
// would expose the credentials.
func CheckEndpoint(block provider.Block, endpoint, example string) error {
	if endpoint == "" {
		return nil
	}

	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.RawQuery != "" || u.Fragment != "" ||
		u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
		// The value is not quoted, because it may hold a password.
		return block.Errorf("endpoint", "want a base URL such as %s, without user, query and fragment", example)
	}
	if u.Scheme == "http" && !onThisHost(u.Hostname()) {
		return block.Errorf("endpoint", "%q: plain HTTP is allowed only for an endpoint on this host", endpoint)
	}
	return nil
}

func onThisHost(name string) bool {
	a, err := netip.ParseAddr(name) // A prefix test would wrongly accept a host name such as 127.example.com.
	return name == "localhost" || err == nil && a.IsLoopback()
}
