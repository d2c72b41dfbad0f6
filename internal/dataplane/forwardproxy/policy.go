package forwardproxy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// ErrDestinationRefused is matched by errors of a [DestinationPolicy], and
// answered with 403.
var ErrDestinationRefused = errors.New("destination refused by policy")

// DestinationPolicy decides by address which destinations clients may reach. The zero value allows
// globally reachable unicast addresses and nothing else: no loopback, link-local, metadata,
// private, carrier-grade NAT, multicast or other special-purpose address (IANA's registries, RFC
// 6890).
type DestinationPolicy struct {
	// Allow lists prefixes that are allowed in addition. An IPv4 prefix also covers IPv4-mapped,
	// NAT64 (64:ff9b::/96) and 6to4 addresses, which are judged by the IPv4 address that they
	// embed.
	Allow []netip.Prefix
}

// Validate returns an error that names the first invalid prefix.
func (p DestinationPolicy) Validate() error { return validPrefixes("Allow", p.Allow) }

// Check returns nil or an error that matches [ErrDestinationRefused] and says why. It does not
// block. Callers must check the address that they dial, not the name that was requested, because a
// name may resolve differently the next time.
func (p DestinationPolicy) Check(addr netip.Addr) error {
	if !addr.IsValid() {
		return fmt.Errorf("%w: not an address", ErrDestinationRefused)
	}

	judged := addr.Unmap().WithZone("")
	if containsAddr(p.Allow, judged) {
		return nil
	}
	if inner, ok := embeddedIPv4(judged); ok {
		if err := p.Check(inner); err != nil {
			return fmt.Errorf("%w (inside %v)", err, addr)
		}
		return nil
	}
	if why := special(judged); why != "" {
		return fmt.Errorf("%w: %v is %s", ErrDestinationRefused, addr, why)
	}
	return nil
}

// Internal reports whether Check rejects addr. It is false, however, for addresses that are
// reserved for documentation or benchmarks, where there is nothing to protect.
func (p DestinationPolicy) Internal(addr netip.Addr) bool {
	purpose := special(addr.Unmap())
	return purpose != "for documentation" && purpose != "for benchmarks" && p.Check(addr) != nil
}

// AllowsPrivateNetwork reports whether Allow covers any address of a private network. Loopback is
// not such a network.
func (p DestinationPolicy) AllowsPrivateNetwork() bool {
	for _, r := range specialRanges {
		overlaps := func(allowed netip.Prefix) bool { return unmapPrefix(allowed).Overlaps(r.prefix) }
		if (r.purpose == privateNetwork || r.purpose == carrierNetwork) && slices.ContainsFunc(p.Allow, overlaps) {
			return true
		}
	}
	return false
}

// containsAddr reports whether one of the prefixes contains addr. It treats IPv4-mapped addresses
// and prefixes as IPv4.
func containsAddr(prefixes []netip.Prefix, addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	for _, p := range prefixes {
		if unmapPrefix(p).Contains(addr) {
			return true
		}
	}
	return false
}

// unmapPrefix turns an IPv4-mapped prefix into an IPv4 prefix, and returns any other unchanged.
func unmapPrefix(p netip.Prefix) netip.Prefix {
	if a := p.Addr(); a.Is4In6() && p.Bits() >= 96 {
		return netip.PrefixFrom(a.Unmap(), p.Bits()-96)
	}
	return p
}

// embeddedIPv4 returns the IPv4 address that a NAT64 translator or a 6to4 relay would extract from
// an IPv6 address.
func embeddedIPv4(addr netip.Addr) (netip.Addr, bool) {
	if !addr.Is6() {
		return netip.Addr{}, false
	}

	b := addr.As16()
	switch {
	case nat64.Contains(addr):
		return netip.AddrFrom4([4]byte(b[12:16])), true
	case sixToFour.Contains(addr):
		return netip.AddrFrom4([4]byte(b[2:6])), true
	}
	return netip.Addr{}, false
}

// special returns the special purpose, such as "loopback", for which addr is not allowed as a
// destination, or "" if it has none. addr must not be IPv4-mapped.
func special(addr netip.Addr) string {
	for _, r := range specialRanges {
		if r.prefix.Contains(addr) {
			return r.purpose
		}
	}

	if addr.Is6() && !globalUnicast6.Contains(addr) {
		return "not a global unicast address"
	}
	return ""
}

// ParsePrefixes reads a comma-separated list of CIDRs.
func ParsePrefixes(list string) ([]netip.Prefix, error) {
	var prefixes []netip.Prefix
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "" {
			if list == "" {
				return nil, nil
			}
			return nil, errors.New("an entry is empty")
		}
		if address, err := netip.ParseAddr(item); err == nil {
			return nil, fmt.Errorf("%q is not a CIDR; did you mean %v",
				item, netip.PrefixFrom(address, address.BitLen()))
		}

		p, err := netip.ParsePrefix(item)
		if err != nil {
			return nil, fmt.Errorf("%q is not a CIDR", item)
		}
		if p != p.Masked() {
			return nil, fmt.Errorf("%q has bits set beyond its length; did you mean %v", item, p.Masked())
		}
		prefixes = append(prefixes, p)
	}
	return prefixes, nil
}
