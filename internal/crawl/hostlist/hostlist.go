// Package hostlist decides which hosts a principal may reach. A spelling that a resolver or a
// server could read as another host is never allowed.
package hostlist

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/idna"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// MaxEntries is the largest number of hosts in the allow list, and also in the deny list.
const MaxEntries = 1000

// List says which hosts the holder of a token may reach. A nil List allows every host. A List does
// not change once New has returned it.
type List struct {
	// Allow lists the allowed hosts, canonical and sorted. A name covers its subdomains. If Allow
	// is empty, every name is allowed that Deny does not cover.
	Allow []string `json:"allow,omitempty" yaml:"allow,omitempty"`
	// Deny lists the forbidden hosts, canonical and sorted. A name covers its subdomains.
	Deny []string `json:"deny,omitempty" yaml:"deny,omitempty"`
}

// New returns the List for entries that need not be in canonical form. An error identifies an entry
// by its position, and does not quote it.
func New(allow, deny []string) (*List, error) {
	if len(allow)+len(deny) == 0 {
		return nil, errors.New("allow: it or deny must name a host; omit hosts to allow all")
	}

	allow, err := parseEntries("allow", allow)
	if err != nil {
		return nil, err
	}

	deny, err = parseEntries("deny", deny)
	if err != nil {
		return nil, err
	}
	return &List{Allow: allow, Deny: deny}, nil
}

func parseEntries(field string, entries []string) (hosts []string, _ error) {
	if len(entries) > MaxEntries {
		return nil, fmt.Errorf("%s: %d hosts, but at most %d are allowed", field, len(entries), MaxEntries)
	}

	for i, entry := range entries {
		host, err := ParseEntry(entry)
		if err != nil {
			return nil, fmt.Errorf("%s[%d]: %w", field, i, err)
		}
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), nil
}

// lookup converts host names to ASCII as browsers do. Browsers accept underscores, and hyphens in
// any position.
var lookup = idna.New(idna.MapForLookup(), idna.StrictDomainName(false), idna.CheckHyphens(false))

// ParseEntry returns the canonical spelling of one host in an allow list or a deny list. An error
// does not quote the entry.
func ParseEntry(entry string) (string, error) {
	if strings.HasPrefix(entry, "*") || strings.HasPrefix(entry, ".") {
		return "", errors.New("must not begin with * or a dot; a name such as example.com covers its subdomains")
	}
	if strings.HasPrefix(entry, "[") && strings.HasSuffix(entry, "]") {
		entry = entry[1 : len(entry)-1]
	}
	if ascii, err := lookup.ToASCII(entry); err == nil {
		entry = ascii
	}

	host, valid := canonical(entry)
	if !valid {
		return "", errors.New("must be one host name or IP address, without a scheme, port, path or prefix length")
	}
	return host, nil
}

// Allows reports whether the principal may reach host, which is a name or an address without brackets.
func (l *List) Allows(host string) bool {
	if l == nil {
		return true
	}

	host, valid := canonical(host)
	if !valid || covers(l.Deny, host) {
		return false
	}
	if len(l.Allow) > 0 {
		return covers(l.Allow, host)
	}
	// Without an allow list, refuse IP addresses, because an address may belong to a denied name.
	_, err := netip.ParseAddr(host)
	return err != nil
}

func covers(entries []string, host string) bool {
	for name := range (policy.Target{Host: host}).Names() {
		if _, found := slices.BinarySearch(entries, name); found {
			return true
		}
	}
	return false
}
