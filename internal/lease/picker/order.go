package picker

import (
	"cmp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Prefer decides between proxies with the same load.
type Prefer string

const (
	// PreferLatency takes the proxy with the lowest recent latency. Proxies with unknown latency come last.
	PreferLatency Prefer = "latency"
	// PreferRotation takes the least recently used proxy. Proxies that were never used come first.
	PreferRotation Prefer = "rotation"
)

// Valid reports whether p is one of the constants.
func (p Prefer) Valid() bool { return p == PreferLatency || p == PreferRotation }

// Rank holds the values by which free proxies are ordered.
type Rank struct {
	Proxy *fleet.Proxy
	// Load is compared first, and the lower one wins.
	Load int
	// LastUse is a sequence number that is higher for a more recent use, and 0 if the proxy was never used.
	LastUse uint64
}

// Before reports whether a is picked before b when both are free. Ties are broken by name, so the order is total.
func (p Prefer) Before(a, b Rank) bool {
	c := cmp.Compare(a.Load, b.Load)
	if c == 0 {
		if p == PreferRotation {
			c = cmp.Compare(a.LastUse, b.LastUse)
		} else {
			c = compareLatency(a.Proxy.Latency(), b.Proxy.Latency())
		}
	}
	if c != 0 {
		return c < 0
	}
	return cmp.Or(strings.Compare(a.Proxy.Key.Name, b.Proxy.Key.Name), strings.Compare(a.Proxy.Key.Namespace, b.Proxy.Key.Namespace)) < 0
}

// compareLatency puts 0, which means unknown, last.
func compareLatency(a, b time.Duration) int {
	if (a == 0) != (b == 0) {
		return cmp.Compare(b, a)
	}
	return cmp.Compare(a, b)
}
