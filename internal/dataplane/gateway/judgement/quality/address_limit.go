package quality

import "math/bits"

const (
	// escapesToProve is how many rate-limited requests in a row must be served at once through a
	// new ID of a rotating vendor, to show that the limit is per address.
	escapesToProve = 3
	// limitedToDisprove is how many of a vendor's last 32 new IDs must meet the rate limit with
	// their first request, to show that the limit is on all addresses together.
	limitedToDisprove = 2
	// probeEvery says that one in this many IDs (addresses) of a rotating vendor is kept after it
	// has got as many pages as the site seems to allow each address, in case the site allows more.
	probeEvery = 8
)

// AddressLimit finds out whether a site limits each ID of a rotating vendor separately. If so,
// switching to a new ID is quicker than any pacing.
//
// AddressLimit is the only test of limits that can take a new address at will. For fixed exits,
// other packages ask two different questions. Package blocks asks whether a limit is on most exits
// or on only one, which may share its address with strangers (limitsMostExits). The operator asks
// whether buying further exits has raised the rate of all gateways together (scaling in package
// pace).
type AddressLimit struct {
	escapes int
	// newIDs has a bit for each recent new ID (address) of a rotating vendor, which is set if the
	// ID's first request was rate-limited.
	newIDs uint32
	// quota is about how many pages one ID (one address) of a rotating vendor gets before the site
	// rate-limits it.
	quota int
	// usedUp counts the IDs (addresses) of the rotating vendor that have got as many pages as the
	// field quota allows.
	usedUp int
}

// Holds reports whether the site's rate limit has been shown to apply to each address separately.
func (l *AddressLimit) Holds() bool { return l.escapes >= escapesToProve }

// IsPossible reports whether the site's rate limit may be per address, because nothing suggests a
// limit on all addresses together.
func (l *AddressLimit) IsPossible() bool { return bits.OnesCount32(l.newIDs) < limitedToDisprove }

// Limited notes that one ID (one address) of a rotating vendor has met the site's rate limit after
// it got the given number of pages.
func (l *AddressLimit) Limited(pages int) {
	if pages > 0 {
		l.quota = max(pages, l.quota*3/4)
		return
	}
	l.newIDs = l.newIDs<<1 | 1
	if !l.Holds() || !l.IsPossible() {
		l.escapes = 0
	}
}

// Escaped notes that a request was served through a new ID (address) of a rotating vendor right
// after an old ID was rate-limited.
func (l *AddressLimit) Escaped() {
	if l.IsPossible() {
		l.escapes++
	}
}

// Served notes that one ID (one address) of a rotating vendor has now got the given number of
// pages. It reports whether the ID should be dropped before it meets the site's rate limit.
func (l *AddressLimit) Served(pages int) (usedUp bool) {
	if pages == 1 {
		l.newIDs <<= 1
	}
	if !l.Holds() || pages != l.quota {
		return false
	}
	l.usedUp++
	return l.usedUp%probeEvery != 0
}
