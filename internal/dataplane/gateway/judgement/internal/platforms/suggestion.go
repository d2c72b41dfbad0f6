package platforms

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// manyHosts is how many hosts of any kind must reject one exit with what looks like a rate
	// limit, within the time together, for the gateway to suggest a Site that declares them one
	// hosting platform. manyMembers hosts are enough if they have served pages, whatever their
	// rejections look like.
	manyHosts = 8
	// fewestWitnesses is how many hosts must send a header field before it is suggested as the mark
	// of a platform. They must also be three quarters of the hosts that are compared.
	fewestWitnesses = 3
	// maxWitnesses is how many of the latest hosts that served a page, and are on no known platform, are
	// kept, so that their header fields can be compared in search of a common hosting platform.
	maxWitnesses = 8
	// maxFields bounds the header fields that are kept for each host.
	maxFields = 8
)

// suggester looks for the header field that identifies an unknown hosting platform, whose hosts share a
// rate limit. It only suggests the field, and only the user can declare a platform. If hosts were
// grouped by their rejections alone, each URL of an unrelated host that never works would cost a minute.
type suggester struct {
	// latest has the last hosts that have served their first page.
	latest []*Host
	found  gatewayapi.Finding
	// first is when the shared rate limit that the field found describes was first observed.
	first time.Time
	// last is when the shared rate limit that the field found describes was last observed.
	last time.Time
}

func (s *suggester) served(h *Host) {
	s.latest = append(s.latest, h)
	s.latest = slices.Delete(s.latest, 0, max(len(s.latest)-maxWitnesses, 0))
}

// rejected records that a host of no known hosting platform has rejected the exit x with the
// response r, and updates the header field that is suggested as the mark of a platform.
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
	case hosts >= manyHosts && saysLimit(r.Sign):
		// The hosts that used up the rate limit are no longer being crawled, so the header fields
		// of the latest hosts that served a page are compared instead.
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

// commonField returns the header field that best distinguishes these hosts from others, in the form
// of gatewayapi.Finding.Header. It returns "" if there is none.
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

// vagueness ranks a header field by how many unrelated hosts are likely to send it too. A lower
// value is more specific.
func vagueness(field string) int {
	switch {
	case strings.HasPrefix(field, "server:"):
		return 1
	case !strings.Contains(field, ":"):
		return 2
	}
	return 0
}
