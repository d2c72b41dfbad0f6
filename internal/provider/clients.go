package provider

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// widestV4 and widestV6 are the shortest prefix lengths allowed for client networks. Wider networks are
// no real restriction: 2000::/3 is the whole IPv6 internet, and two /1 networks cover all of IPv4.
const widestV4, widestV6 = 8, 16

// CheckClients validates a network of allowed clients, so that no provider creates an open proxy.
// It returns an error if the network is too wide to be a restriction, or is not in canonical form.
// A provider rejects such a network when it loads its configuration. If an earlier release accepted
// the network, the provider reports ClientsWarning instead.
func CheckClients(network netip.Prefix) error {
	widest := widestV6
	if network.Addr().Is4() {
		widest = widestV4
	}

	switch {
	case !network.IsValid():
		return errors.New("the value is empty: want a network such as 192.0.2.0/24")
	case network.Addr().Is4In6():
		return fmt.Errorf("%s: write an IPv4 network in IPv4 notation", network)
	case network.Bits() < widest:
		return fmt.Errorf("%s allows all or nearly all addresses: want /%d or narrower", network, widest)
	case network != network.Masked():
		return fmt.Errorf("%s has host bits set: want %s", network, network.Masked())
	}
	return nil
}

// ClientsWarning merges the networks and applies CheckClients to the result. It returns a text for
// TargetStatus.Warn that names the configuration key, or "" if the networks pass. The networks must
// be valid and have no host bits set.
func ClientsWarning(key string, networks []netip.Prefix) string {
	for _, network := range MergeNetworks(networks) {
		if err := CheckClients(network); err != nil {
			return fmt.Sprintf("%s: %v, or Proxies without spec.auth may be open proxies", key, err)
		}
	}
	return ""
}

// The errors that CheckPublicClients wraps.
var (
	ErrDocumentationRange = errors.New("is reserved for documentation, so no client has such an address")
	ErrOnlyPrivateRanges  = errors.New("all networks are private, but clients reach the proxies from public addresses")
)

var (
	// documentationRanges are those of RFC 5737, RFC 3849 and RFC 9637.
	documentationRanges = prefixes("192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24", "2001:db8::/32", "3fff::/20")
	// privateRanges include carrier-grade NAT, which VPNs such as Tailscale use too, and loopback
	// and link-local addresses.
	privateRanges = prefixes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16",
		"100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16",
		"fc00::/7", "fe80::/10", "::1/128")
)

func prefixes(texts ...string) (networks []netip.Prefix) {
	for _, text := range texts {
		networks = append(networks, netip.MustParsePrefix(text))
	}
	return networks
}

func within(network netip.Prefix, ranges []netip.Prefix) bool {
	return slices.ContainsFunc(ranges, func(r netip.Prefix) bool {
		return r.Bits() <= network.Bits() && r.Contains(network.Addr())
	})
}

// CheckPublicClients validates the allowed client networks of proxies that are reached at a public
// address. It returns an error if any network is a documentation range, or if all are private. An
// empty list passes. Providers report the error only as a warning, because earlier releases
// accepted such networks.
func CheckPublicClients(networks []netip.Prefix) error {
	allPrivate := len(networks) > 0
	for _, network := range networks {
		if within(network, documentationRanges) {
			return fmt.Errorf("%s %w", network, ErrDocumentationRange)
		}
		allPrivate = allPrivate && within(network, privateRanges)
	}

	if allPrivate {
		return ErrOnlyPrivateRanges
	}
	return nil
}

// MergeNetworks returns the fewest networks that cover the same addresses, sorted. The networks
// must be valid and have no host bits set.
func MergeNetworks(networks []netip.Prefix) (merged []netip.Prefix) {
	parent := func(n netip.Prefix) netip.Prefix { return netip.PrefixFrom(n.Addr(), n.Bits()-1).Masked() }
	for _, n := range slices.SortedFunc(slices.Values(networks), netip.Prefix.Compare) {
		if len(merged) > 0 && merged[len(merged)-1].Overlaps(n) {
			continue // The wider network sorts first.
		}
		for len(merged) > 0 && n.Bits() > 0 && parent(merged[len(merged)-1]) == parent(n) {
			merged, n = merged[:len(merged)-1], parent(n)
		}
		merged = append(merged, n)
	}
	return merged
}
