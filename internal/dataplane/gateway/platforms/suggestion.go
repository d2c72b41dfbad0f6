package platforms

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// A Site is suggested once an exit has been rejected within together by manyMembers hosts that
	// have served, or by manyHosts of any kind that say it is a limit.
	manyHosts = 8
	// fewestWitnesses is how many hosts must have a field for it to be suggested. They must also be
	// three quarters of those compared.
	fewestWitnesses = 3
	// maxWitnesses bounds the latest hosts that are compared, and maxFields the fields of each.
	maxWitnesses, maxFields = 8, 8
)

// suggester looks for the field of an unknown platform. Grouping hosts by their rejections alone would
// make each hopeless URL of an unrelated host cost a minute, so only the user can make them a platform.
type suggester struct {
	// latest has the last hosts that have served their first page.
	latest []*Host
	found  gatewayapi.Finding
	// first and last are when found was first and last seen to hold.
	first, last time.Time
}

func (s *suggester) served(h *Host) {
	s.latest = append(s.latest, h)
	s.latest = slices.Delete(s.latest, 0, max(len(s.latest)-maxWitnesses, 0))
}

// rejected follows the rejection r of x by a host of no platform.
func (s *suggester) rejected(r *Response, x *exit, now time.Time) {
	var witnesses []*Host
	hosts := 0
	for _, other := range x.rejections {
		if other.platform != nil || other.sign != r.Sign.Name || now.Sub(other.at) > together {
			continue
		}
		hosts++
		if other.host.served {
			witnesses = append(witnesses, other.host)
		}
	}

	switch {
	case len(witnesses) >= manyMembers:
	case hosts >= manyHosts && saysLimit(r.Sign): // the hosts that have used up the limit are done by now
		witnesses = s.latest
	default:
		return
	}

	if field := commonField(witnesses); field != "" {
		if now.Sub(s.last) > memory || field != s.found.Header {
			s.found = gatewayapi.Finding{
				Host:       strings.Clone(r.Name),
				Conclusion: gatewayapi.SharedLimit,
				Sign:       r.Sign.Name,
				Header:     field,
			}
			s.first = now
		}

		s.found.Hosts = max(s.found.Hosts, hosts)
		s.last = now
	}
}

func (s *suggester) finding(now time.Time) (_ gatewayapi.Finding, found bool) {
	f := s.found
	f.For = gatewayapi.MillisOf(now.Sub(s.first))
	return f, f.Header != "" && now.Sub(s.last) <= memory
}

// commonField returns the field that best tells the hosts from others, as a
// gatewayapi.Finding.Header, or "".
func commonField(hosts []*Host) string {
	counts := map[string]int{}
	for _, h := range hosts {
		for _, field := range h.fields {
			counts[field]++
			if name, _, hasValue := strings.Cut(field, ":"); hasValue && name != "server" {
				counts[name]++
			}
		}
	}

	var common []string
	for field, n := range counts {
		if n >= fewestWitnesses && 4*n >= 3*len(hosts) {
			common = append(common, field)
		}
	}

	if len(common) == 0 {
		return ""
	}

	return slices.MinFunc(common, func(a, b string) int {
		return cmp.Or(cmp.Compare(vagueness(a), vagueness(b)), cmp.Compare(a, b))
	})
}

// vagueness orders fields by how many unrelated hosts are likely to have them too.
func vagueness(field string) int {
	switch {
	case strings.HasPrefix(field, "server:"):
		return 1
	case !strings.Contains(field, ":"):
		return 2
	}
	return 0
}
