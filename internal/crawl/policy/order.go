package policy

import (
	"cmp"
	"strings"
	"time"
)

// Prefer decides between proxies with the same load.
type Prefer string

const (
	// PreferLatency takes the proxy with the lowest recent latency. Proxies with unknown latency
	// come last.
	PreferLatency Prefer = "latency"
	// PreferRotation takes the least recently used proxy. Proxies that were never used come first.
	PreferRotation Prefer = "rotation"
)

// Valid reports whether p is PreferLatency or PreferRotation.
func (p Prefer) Valid() bool { return p == PreferLatency || p == PreferRotation }

// Rank holds the values by which free proxies are ordered.
type Rank struct {
	Tier Tier
	Load int
	// LastUse is a sequence number that is higher for a more recent use, and 0 if the proxy was
	// never used.
	LastUse uint64
	// Latency is 0 if it is unknown.
	Latency   time.Duration
	Name      string
	Namespace string
}

// Level returns the value by which the proxies of one tier are ordered first, whichever Prefer
// applies: a lower level always wins. An index can therefore keep one list per tier and level.
func (r *Rank) Level() int { return r.Load }

// Compare returns a negative number if a is picked before b, and a positive one if b is picked
// first. Ties are broken by name, so the order is total.
func (p Prefer) Compare(a, b *Rank) int {
	if a.Tier != b.Tier {
		return cmp.Compare(a.Tier, b.Tier)
	}
	if c := cmp.Compare(a.Level(), b.Level()); c != 0 {
		return c
	}
	if c := p.compareWithinLevel(a, b); c != 0 {
		return c
	}
	if c := strings.Compare(a.Name, b.Name); c != 0 {
		return c
	}
	return strings.Compare(a.Namespace, b.Namespace)
}

func (p Prefer) compareWithinLevel(a, b *Rank) int {
	switch {
	case p == PreferRotation:
		return cmp.Compare(a.LastUse, b.LastUse)
	case a.Latency == 0 || b.Latency == 0:
		return cmp.Compare(b.Latency, a.Latency)
	}
	return cmp.Compare(a.Latency, b.Latency)
}
