package filter

import (
	"net/netip"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
)

// publicDestination returns a filter that rejects a host which can be recognized as local or
// private without a DNS lookup. For other names, the upstream proxy checks the addresses to which
// they resolve.
func publicDestination(internal func(netip.Addr) bool, isMetadataService func(string) bool) Filter {
	return func(req *pipeline.Request) *message.Failure {
		switch host := message.CanonicalHost(req.Host); {
		case !isInternal(host, internal):
			return nil
		case isMetadataService(host):
			return failure.MetadataProhibited
		}
		return failure.Prohibited
	}
}

func isInternal(host string, internal func(netip.Addr) bool) bool {
	last := host[strings.LastIndexByte(host, '.')+1:]
	if last == "localhost" {
		return internal(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}

	// Resolvers read a name that ends in a number, such as 127.1 or 0x7f000001, as an address.
	digits := "0123456789"
	if hex, is := strings.CutPrefix(last, "0x"); is {
		last, digits = hex, "0123456789abcdef"
	}
	if strings.Trim(last, digits) != "" && !strings.Contains(host, ":") {
		return false
	}
	a, err := netip.ParseAddr(host)
	return err != nil || internal(a)
}
