package judgement

import (
	"hash/maphash"
	"time"
)

const (
	// reachedTime is for how long a response shows that a group of proxies is willing to connect to
	// a destination. It outlasts the longest wait of a request, and bounds how long requests are held
	// after a vendor has begun to forbid a site for good, if Refusals cannot confirm that.
	reachedTime = 10 * time.Minute
	// maxDestinations bounds each of the two maps in Destinations.
	maxDestinations = 1 << 14
)

var destinationSeed = maphash.MakeSeed()

// Destinations remembers when each group of proxies has last reached a host and port. A proxy can
// forbid a single host or port, so the record of a whole site is too coarse for this.
type Destinations struct {
	// current has the most recently reached destinations. Once it is full, it replaces the map previous
	// and starts empty, so a crawl of many hosts cannot displace a destination that is in steady use.
	current  map[uint64]time.Time
	previous map[uint64]time.Time
}

func destinationKey(sub *Subject, address string) uint64 {
	return maphash.Comparable(destinationSeed, [2]string{sub.GroupKey, address})
}

// Reached notes that the server at address has responded through the proxy of sub.
func (d *Destinations) Reached(sub *Subject, address string, now time.Time) {
	if d.current == nil || len(d.current) >= maxDestinations {
		d.previous = d.current
		d.current = map[uint64]time.Time{}
	}
	d.current[destinationKey(sub, address)] = now
}

// WasJustReached reports whether the server at address has recently responded through the group of sub.
func (d *Destinations) WasJustReached(sub *Subject, address string, now time.Time) bool {
	key := destinationKey(sub, address)
	at, found := d.current[key]
	if !found {
		at, found = d.previous[key]
	}
	return found && now.Sub(at) < reachedTime
}
