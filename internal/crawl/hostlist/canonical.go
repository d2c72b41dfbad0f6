package hostlist

import (
	"net/netip"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

const (
	maxHostBytes  = 253
	maxLabelBytes = 63
)

// canonical returns the canonical spelling of host, or "" and false if it has none.
func canonical(host string) (_ string, valid bool) {
	if addr, err := netip.ParseAddr(host); err == nil && addr.Zone() == "" {
		return addr.Unmap().String(), true
	}
	if strings.ContainsFunc(host, func(c rune) bool { return c > unicode.MaxASCII }) {
		// Reject non-ASCII characters before lowering the case, because the lower case of some of
		// them is an ASCII letter.
		return "", false
	}

	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if !IsCanonical(host) {
		return "", false
	}
	return host, true
}

// IsCanonical reports whether host is a name or an address in its one canonical spelling: lower
// case, with internationalised names as A-labels, and without a port, brackets, a zone or a final
// dot. IPv6 is as in RFC 5952, and IPv4 is never written as IPv6.
func IsCanonical(host string) bool {
	if host == "" || len(host) > maxHostBytes {
		return false
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.Zone() == "" && !addr.Is4In6() && addr.String() == host
	}

	labels := strings.Split(host, ".")
	for _, label := range labels {
		if !canonicalLabel(label) {
			return false
		}
	}
	// Reject a name whose last label is a number, because resolvers read it as an unusual spelling
	// of an IPv4 address.
	return !numeric(labels[len(labels)-1])
}

// canonicalLabel reports whether label is a canonical label of a host name. It accepts more than
// RFC 1123 does, because real sites have underscores, and hyphens at either end of a label.
func canonicalLabel(label string) bool {
	if label == "" || len(label) > maxLabelBytes {
		return false
	}

	for i := range len(label) {
		if c := label[i]; c != '-' && c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') {
			return false
		}
	}

	if !strings.HasPrefix(label, "xn--") {
		return true
	}

	// Check each A-label by itself and not the whole name, because the names of well-known hosts
	// have labels such as r3---sn-x, which IDNA rejects.
	back, err := idna.New(idna.MapForLookup(), idna.BidiRule(), idna.StrictDomainName(true)).ToASCII(label)
	return err == nil && back == label
}

func numeric(label string) bool {
	digits, hex := strings.CutPrefix(label, "0x")
	for i := range len(digits) {
		if c := digits[i]; (c < '0' || c > '9') && (!hex || c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}
