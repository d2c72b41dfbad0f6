package filter

import (
	"net/netip"
	"path"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// publicDestination returns a filter that rejects a host which can be recognized as local or
// private without a DNS lookup. For other names, the upstream proxy checks the addresses to which
// they resolve.
func publicDestination(o Options) Filter {
	return func(req *pipeline.Request) *message.Failure {
		host := message.CanonicalHost(req.Host)
		var rejected *message.Failure
		switch {
		case isInternal(host, o.Internal):
			rejected = failure.Prohibited
		case !o.AllowPrivateNames && isPrivateName(host):
			rejected = failure.NameProhibited
		default:
			return nil
		}

		if o.IsMetadataService(host) {
			return failure.MetadataProhibited
		}
		return rejected
	}
}

// isPrivateName reports whether a canonical host is a name that only a private network resolves.
// The domains are listed, because a list of the public ones would reject those that are delegated
// later. Test sites use .test and .example, so those count as public.
func isPrivateName(host string) bool {
	if !strings.Contains(host, ".") {
		return host != "localhost" && !strings.Contains(host, ":") // Those are judged as addresses.
	}

	switch path.Ext(host) {
	case ".local", ".internal", ".intranet", ".private", ".corp", ".home", ".lan": // RFC 6762, appendix G
		return true
	case ".localdomain", ".svc": // The second ends the short name of a Kubernetes Service.
		return true
	case ".arpa": // RFC 8375
		return strings.HasSuffix("."+host, ".home.arpa")
	}
	return false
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
