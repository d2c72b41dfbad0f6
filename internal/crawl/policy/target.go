package policy

import (
	"iter"
	"strings"
)

// EveryTarget takes the place of the host name in a cooldown that applies to all sites.
const EveryTarget = ""

// Target is what a request wants to reach. Both fields are canonical host names or addresses, or
// empty. The zero value stands for no site in particular.
type Target struct {
	Host string
	// Site is a second site that the exit must suit, namely the site that the request's session is
	// for.
	Site string
}

// Names yields the names of the cooldowns that apply to t: EveryTarget, and each host with its
// parent domains. A name can come twice.
func (t Target) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(EveryTarget) {
			return
		}

		for _, name := range [...]string{t.Host, t.Site} {
			for ; name != ""; name = parent(name) {
				if !yield(name) {
					return
				}
			}
		}
	}
}

// CoveredBy reports whether a cooldown for the host or domain name applies to t. The name
// EveryTarget applies to all targets.
func (t Target) CoveredBy(name string) bool {
	for covering := range t.Names() {
		if covering == name {
			return true
		}
	}
	return false
}

// parent returns the domain above host, or "" if host is a single label or an address.
func parent(host string) string {
	if strings.HasSuffix(strings.TrimRight(host, "0123456789"), ".") {
		return ""
	}
	_, domain, _ := strings.Cut(host, ".")
	return domain
}
