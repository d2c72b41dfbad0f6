package forwardproxy

import "net/netip"

// These are the purposes of special ranges that the code tells apart.
const (
	metadataService = "a metadata service"
	privateNetwork  = "private"
	carrierNetwork  = "carrier-grade NAT"
)

// These variables never change. They are not constants only because a prefix cannot be a constant.
var (
	nat64          = netip.MustParsePrefix("64:ff9b::/96")
	sixToFour      = netip.MustParsePrefix("2002::/16")
	globalUnicast6 = netip.MustParsePrefix("2000::/3")

	// specialRanges lists the address ranges that are not public destinations. The first match
	// names the purpose, so single addresses come first. IPv6 addresses outside 2000::/3 are
	// rejected anyway, and some are listed only so that the error can say why.
	specialRanges = []specialRange{
		of("169.254.169.254/32", metadataService),
		of("169.254.170.2/32", metadataService),  // The credentials of an ECS task.
		of("169.254.170.23/32", metadataService), // The credentials of an EKS pod.
		of("fd00:ec2::23/128", metadataService),
		of("168.63.129.16/32", metadataService), // Azure's, in public address space
		of("100.100.100.200/32", metadataService),
		of("192.0.0.192/32", metadataService),
		of("fd00:ec2::254/128", metadataService),
		of("fd20:ce::254/128", metadataService),

		of("0.0.0.0/8", "unspecified"),
		of("10.0.0.0/8", privateNetwork),
		of("34.118.224.0/20", privateNetwork), // GKE's default for Services, which Google does not route
		of("100.64.0.0/10", carrierNetwork),
		of("127.0.0.0/8", "loopback"),
		of("169.254.0.0/16", "link-local"),
		of("172.16.0.0/12", privateNetwork),
		of("192.0.0.0/24", "for protocol assignments"),
		of("192.0.2.0/24", "for documentation"),
		of("192.88.99.0/24", "a 6to4 relay"),
		of("192.168.0.0/16", privateNetwork),
		of("198.18.0.0/15", "for benchmarks"),
		of("198.51.100.0/24", "for documentation"),
		of("203.0.113.0/24", "for documentation"),
		of("224.0.0.0/4", "multicast"),
		of("240.0.0.0/4", "reserved"),

		of("::/128", "unspecified"),
		of("::1/128", "loopback"),
		of("64:ff9b:1::/48", "a local translation prefix"),
		of("100::/64", "discard-only"),
		of("2001::/32", "Teredo"),
		of("2001::/23", "for protocol assignments"),
		of("2001:db8::/32", "for documentation"),
		of("3fff::/20", "for documentation"),
		of("5f00::/16", "for segment routing"),
		of("fc00::/7", privateNetwork),
		of("fe80::/10", "link-local"),
		of("fec0::/10", "site-local"),
		of("ff00::/8", "multicast"),
	}
)

type specialRange struct {
	prefix  netip.Prefix
	purpose string
}

func of(prefix, purpose string) specialRange {
	return specialRange{netip.MustParsePrefix(prefix), purpose}
}

// IsMetadataService reports whether host is an address or a canonical name at which a cloud gives
// its machines their credentials.
func IsMetadataService(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "metadata.google.internal" || err == nil && special(addr.Unmap()) == metadataService
}
