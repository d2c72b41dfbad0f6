package siteobject

import (
	"net/netip"

	"golang.org/x/net/publicsuffix"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// UnverifiedHosts divides the hosts of a Site with insecureSkipVerify into the hosts for which
// verification can be skipped, and the names that are too broad because they cover the sites of
// many owners. The function Spec leaves insecureSkipVerify out, because it also needs the
// administrator's permission.
func UnverifiedHosts(s *v1alpha1.Site) (hosts, tooBroad []string) {
	if !s.Spec.InsecureSkipVerify {
		return nil, nil
	}

	for _, host := range s.Spec.Hosts {
		if isTooBroad(string(host)) {
			tooBroad = append(tooBroad, string(host))
		} else {
			hosts = append(hosts, string(host))
		}
	}
	return hosts, tooBroad
}

func isTooBroad(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return false
	}
	// Also look up a subdomain, to find a host whose subdomains are all public suffixes.
	suffix, _ := publicsuffix.PublicSuffix(host)
	below, _ := publicsuffix.PublicSuffix("any." + host)
	return host == site.AnyHost || suffix == host || len(below) > len(host)
}
