package kubernetes

import (
	"cmp"
	"net/netip"
	"slices"
)

// span is an inclusive range of IP addresses of one address family.
type span struct{ from, to netip.Addr }

func spanOf(n netip.Prefix) span {
	last := n.Addr().AsSlice()
	for i := n.Bits(); i < len(last)*8; i++ {
		last[i/8] |= 0x80 >> (i % 8)
	}
	to, _ := netip.AddrFromSlice(last)
	return span{n.Addr(), to}
}

// String formats the span as a single address or in CIDR notation if possible, and otherwise as
// "from-to".
func (s span) String() string {
	for bits := range s.from.BitLen() + 1 {
		n := netip.PrefixFrom(s.from, bits)
		if n == n.Masked() && spanOf(n) == s {
			if n.IsSingleIP() {
				return s.from.String()
			}
			return n.String()
		}
	}
	return s.from.String() + "-" + s.to.String()
}

// forSquid formats spans for Squid's ACLs, and trims 0.0.0.0 and 255.255.255.255 from them. Squid
// stores IPv4 addresses in mapped form, but converts these two to :: and the last IPv6 address
// (Ip::Address::map4to6). A range that included either would extend far beyond IPv4, overlap other
// ranges and be dropped. Trimming is safe: as destinations, their IPv6 forms are covered by other
// spans, and no client has either address.
func forSquid(list []span) (out []string) {
	for _, s := range list {
		if first := netip.IPv4Unspecified(); s.from == first {
			s.from = first.Next()
		}
		if last := netip.AddrFrom4([4]byte{255, 255, 255, 255}); s.to == last {
			s.to = last.Prev()
		}
		if s.from.Compare(s.to) <= 0 {
			out = append(out, s.String())
		}
	}
	return out
}

func (s span) contains(a netip.Addr) bool {
	return a.BitLen() == s.from.BitLen() && s.from.Compare(a) <= 0 && a.Compare(s.to) <= 0
}

// special4 and special6 return the networks that are not part of the public internet (RFC 6890 and
// IANA's registries), plus special services in public address space. They must match the lists in
// package forwardproxy, which a test verifies.
func special4() []netip.Prefix {
	return prefixes(
		"168.63.129.16/32", // Azure's metadata service
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16",
		"172.16.0.0/12", "192.0.0.0/24", "192.0.2.0/24",
		"192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15", "198.51.100.0/24",
		"203.0.113.0/24", "224.0.0.0/4", "240.0.0.0/4",
	)
}

func special6() []netip.Prefix {
	return prefixes(
		"2001::/23", "2001:db8::/32", "3fff::/20", // special ranges inside the global unicast range 2000::/3
		"::/3", "4000::/2", "8000::/1", // everything outside 2000::/3
	)
}

// IPv6 networks whose addresses embed an IPv4 address. The IPv4 address starts right after the prefix.
var (
	mapped    = netip.MustParsePrefix("::ffff:0:0/96") // Squid treats these as IPv4 addresses.
	nat64     = netip.MustParsePrefix("64:ff9b::/96")
	sixToFour = netip.MustParsePrefix("2002::/16")
)

func prefixes(list ...string) (out []netip.Prefix) {
	for _, s := range list {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

// clientSpans converts the client networks to ranges without overlaps, because Squid would drop one of
// two overlapping ranges. It removes the IPv4-mapped IPv6 range, which Squid would read as all of IPv4.
func clientSpans(networks []netip.Prefix) []span {
	return subtract(spansOf(networks), []span{spanOf(mapped)})
}

// spansOf converts networks to sorted address ranges without overlaps.
func spansOf(networks []netip.Prefix) []span {
	list := make([]span, 0, len(networks))
	for _, n := range networks {
		list = append(list, spanOf(n))
	}
	return merge(list)
}

// refusedDestinations returns the addresses that a proxy must not connect to: the special networks
// and the cluster's networks, minus the allowed networks. A NAT64 or 6to4 address is treated like
// the IPv4 address that it embeds. The result is one list without overlaps for a single deny rule,
// so a host name is rejected if any of its addresses is in the list.
func refusedDestinations(cluster, allowed []netip.Prefix) []span {
	var refused, open []span
	for _, n := range slices.Concat(special4(), cluster) {
		refused = append(refused, everyForm(n)...)
	}

	base := subtract(spansOf(special6()), []span{spanOf(mapped), spanOf(nat64)})
	for _, n := range allowed {
		open = append(open, everyForm(n)...)
	}
	return subtract(merge(append(refused, base...)), open)
}

// everyForm returns the range of n and, if n is an IPv4 network, also the matching NAT64 and 6to4
// ranges.
func everyForm(n netip.Prefix) []span {
	out := []span{spanOf(n)}
	if !n.Addr().Is4() {
		return out
	}

	four := n.Addr().As4()
	for _, outer := range []netip.Prefix{nat64, sixToFour} {
		at := outer.Addr().As16()
		copy(at[outer.Bits()/8:], four[:])
		out = append(out, spanOf(netip.PrefixFrom(netip.AddrFrom16(at), outer.Bits()+n.Bits())))
	}
	return out
}

// merge sorts spans and joins spans that overlap or are adjacent.
func merge(list []span) (out []span) {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b span) int {
		return cmp.Or(cmp.Compare(a.from.BitLen(), b.from.BitLen()), a.from.Compare(b.from))
	})

	for _, s := range list {
		if n := len(out); n > 0 && (out[n-1].contains(s.from) || out[n-1].to.Next() == s.from) {
			if out[n-1].to.Less(s.to) {
				out[n-1].to = s.to
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// subtract returns the ranges in list without the addresses that are in less.
func subtract(list, less []span) []span {
	for _, hole := range less {
		var out []span
		for _, s := range list {
			if s.from.BitLen() != hole.from.BitLen() || hole.to.Less(s.from) || s.to.Less(hole.from) {
				out = append(out, s)
				continue
			}

			if s.from.Less(hole.from) {
				out = append(out, span{s.from, hole.from.Prev()})
			}
			if hole.to.Less(s.to) {
				out = append(out, span{hole.to.Next(), s.to})
			}
		}
		list = out
	}
	return list
}
