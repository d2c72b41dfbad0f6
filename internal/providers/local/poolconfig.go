package local

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// maxPoolEntries is the maximum length of the pool list in the configuration.
const maxPoolEntries = 4096

var (
	multicast4 = netip.MustParsePrefix("224.0.0.0/4")
	multicast6 = netip.MustParsePrefix("ff00::/8")
	linkLocal6 = netip.MustParsePrefix("fe80::/10")
	// unusable lists the addresses that a host cannot use as its own. A network in the pool must
	// not overlap them.
	unusable = []netip.Prefix{
		netip.PrefixFrom(netip.IPv4Unspecified(), 32),
		netip.PrefixFrom(netip.IPv6Unspecified(), 128), multicast4, multicast6, linkLocal6,
	}
)

func parsePool(block provider.Block, entries []PoolEntry) ([]slotRange, error) {
	if len(entries) == 0 {
		return nil, block.Errorf("pool", "at least one entry with a listen address is needed")
	}
	if len(entries) > maxPoolEntries {
		return nil, block.Errorf("pool", "%d entries, at most %d are allowed", len(entries), maxPoolEntries)
	}

	var out []slotRange
	for i, e := range entries {
		r, key, err := parseEntry(e)
		if err != nil {
			return nil, block.Errorf(fmt.Sprintf("pool[%d].%s", i, key), "%v", err)
		}

		for j, earlier := range out {
			if earlier.exits().Overlaps(r.exits()) {
				return nil, block.Errorf(fmt.Sprintf("pool[%d]", i), "exit %s is already used by pool[%d]",
					text(r.exits()), j)
			}
		}
		out = append(out, r)
	}
	return out, nil
}

// parseEntry parses one entry of the pool. If it fails, key names the invalid field.
func parseEntry(e PoolEntry) (r slotRange, key string, err error) {
	if network, err := netip.ParsePrefix(e.Listen); err == nil {
		if e.Exit != "" {
			return r, "exit", fmt.Errorf("%q: exit cannot be set when listen is a network", e.Exit)
		}
		return slotRange{network: network}, "listen", checkNetwork(network)
	}

	listen, err := hostAddress(e.Listen)
	if err != nil {
		return r, "listen", err
	}

	s := slot{listen: listen, exit: listen}
	if e.Exit != "" {
		if s.exit, err = hostAddress(e.Exit); err != nil {
			return r, "exit", err
		}
	}
	return slotRange{single: s}, "", nil
}

func checkNetwork(n netip.Prefix) error {
	if err := canonical(n); err != nil {
		return err
	}

	for _, other := range unusable {
		if n.Overlaps(other) {
			return fmt.Errorf("%q: the network overlaps %s, which has no usable host addresses", n, text(other))
		}
	}
	return nil
}

// canonical rejects networks that egress-proxy would reject in its flags, and notations that are
// easy to misread: IPv4-mapped IPv6, and a prefix with host bits set.
func canonical(n netip.Prefix) error {
	switch {
	case !n.IsValid():
		return errors.New("empty; want a network such as 10.0.0.0/8")
	case n.Addr().Is4In6():
		return fmt.Errorf("%q: write an IPv4 network in IPv4 notation", n)
	case n != n.Masked():
		return fmt.Errorf("%q has host bits set; did you mean %q?", n, n.Masked())
	}
	return nil
}

func hostAddress(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	if err != nil || a.Zone() != "" {
		return a, fmt.Errorf("%q: want an IP address", s)
	}

	a = a.Unmap()
	if a.IsUnspecified() || a.IsMulticast() || linkLocal6.Contains(a) {
		return a, fmt.Errorf("%q: want a unicast host address that is not IPv6 link-local", s)
	}
	return a, nil
}

// text formats a network, and omits the prefix length if the network is a single address.
func text(n netip.Prefix) string {
	if n.IsSingleIP() {
		return n.Addr().String()
	}
	return n.String()
}
