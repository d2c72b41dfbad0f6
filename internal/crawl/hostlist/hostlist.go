// Package hostlist decides which hosts a principal may reach. A spelling that a resolver or a server could read as another host is never
// allowed.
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

// MaxEntries bounds each of the two lists.
const MaxEntries = 1000

// List is the hosts of a token. A nil List allows every host. It does not change once New has returned it.
type List struct {
	// Allow and Deny are canonical and sorted. A name covers its subdomains. Without Allow, every name is allowed that Deny does not cover.
	Allow []string `json:"allow,omitempty" yaml:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty" yaml:"deny,omitempty"`
}

// New returns the List for entries as people write them. An error names the entry by its position, and does not repeat it.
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

// lookup maps names as browsers do, which accept underscores, and hyphens anywhere.
var lookup = idna.New(idna.MapForLookup(), idna.StrictDomainName(false), idna.CheckHyphens(false))

// ParseEntry returns the canonical spelling of one entry. An error does not repeat it.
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
	_, err := netip.ParseAddr(host) // an address may be that of a denied name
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
