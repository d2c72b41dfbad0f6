package catch

import (
	"net/netip"
	"slices"

	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// maxHosts bounds the addresses that a broad crawl remembers. A link to a site's other port is
// followed long before so many other sites have been reached.
const maxHosts = 100_000

func isPublic(to netip.AddrPort) bool {
	return to.IsValid() && !(forwardproxy.DestinationPolicy{}).Internal(to.Addr())
}

func isHTTPSPort(port uint16) bool { return port == 443 || port == 8443 }

func isWebPort(port uint16) bool { return isHTTPSPort(port) || port == 80 || port == 8080 }

// isServicePort reports whether a port is that of FTP, SSH, MySQL or PostgreSQL. No crawl needs these,
// and a proxy would see their passwords.
func isServicePort(port uint16) bool { return slices.Contains([]uint16{21, 22, 3306, 5432}, port) }

// hosts remembers what the run has found at each public address. The decision to catch comes before
// the first byte, so it can depend only on the address and the port. It is safe for concurrent use.
type hosts struct {
	// sites have been reached through the gateway.
	sites *lru.Cache
	// servers have been reached at a service port. Their other ports belong to that service, as those
	// of FTP's data connections do, even if a site has the same address.
	servers *lru.Cache
}

func newHosts() hosts { return hosts{sites: lru.New(maxHosts), servers: lru.New(maxHosts)} }

// mayBeSite reports whether a connection to a public address is to be caught.
func (h hosts) mayBeSite(to netip.AddrPort) bool {
	_, isSite := h.sites.Get(to.Addr())
	_, isServer := h.servers.Get(to.Addr())
	return isWebPort(to.Port()) || isSite && !isServer && !isServicePort(to.Port())
}

func (h hosts) noteSite(address netip.Addr) { h.sites.Add(address, nil) }

func (h hosts) noteDirect(to netip.AddrPort) {
	if isServicePort(to.Port()) {
		h.servers.Add(to.Addr(), nil)
	}
}
