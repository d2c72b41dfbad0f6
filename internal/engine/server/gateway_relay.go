package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// relayTime is how long the entries of a gateway's report are passed on to other gateways, unless a
// newer report replaces them.
const relayTime = 3 * time.Second

// relay passes a list from each gateway's last report to the other gateways. The zero value is empty.
type relay[T any] struct {
	mu        sync.Mutex
	byGateway map[string]relayed[T]
}

type relayed[T any] struct {
	at      time.Time
	entries []T
}

// exchange stores up to limit entries of a gateway, and returns up to limit entries of the other
// gateways. If their entries do not all fit, the selection varies from call to call.
func (r *relay[T]) exchange(gateway string, entries []T, limit int, now time.Time) (others []relayed[T]) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.byGateway == nil {
		r.byGateway = map[string]relayed[T]{}
	}
	maps.DeleteFunc(r.byGateway, func(id string, old relayed[T]) bool {
		return id == gateway || now.Sub(old.at) > relayTime
	})

	room := limit
	for _, other := range r.byGateway {
		other.entries = firstOf(other.entries, room)
		room -= len(other.entries)
		others = append(others, other)
	}

	if len(entries) > 0 {
		r.byGateway[gateway] = relayed[T]{now, slices.Clone(firstOf(entries, limit))}
	}
	return others
}

// relays has the lists that the operator does not use itself, and only passes from each gateway to the
// others: hashes of login cookies, how sites have treated exits, and the sites that reject requests.
type relays struct {
	cookies relay[gatewayapi.CookieDigest]
	events  relay[gatewayapi.ExitEvent]
	sites   relay[gatewayapi.RejectingSite]
}

// exchange stores the login cookies, exit events and rejecting sites in a gateway's report, and
// puts those of the other gateways into the response.
func (r *relays) exchange(gateway string, in *gatewayapi.Report, out *gatewayapi.ReportResponse, now time.Time) {
	if in.Uncounted {
		return
	}

	for _, other := range r.cookies.exchange(gateway, in.LoginCookies, gatewayapi.MaxLoginCookies, now) {
		out.LoginCookies = append(out.LoginCookies, other.entries...)
	}
	for _, other := range r.sites.exchange(gateway,
		slices.DeleteFunc(in.Rejecting, isOversized), gatewayapi.MaxRejectingSites, now) {
		out.Rejecting = append(out.Rejecting, other.entries...)
	}

	events := slices.DeleteFunc(in.ExitEvents, func(e gatewayapi.ExitEvent) bool {
		return max(len(e.Namespace), len(e.Site), len(e.Exit), len(e.Kind),
			len(e.Group), len(e.Principal)) > maxPauseBytes ||
			e.Age < 0 || e.Age > maxReportedSpan
	})
	for _, other := range r.events.exchange(gateway, events, gatewayapi.MaxExitEvents, now) {
		for _, e := range other.entries {
			e.Age += gatewayapi.MillisOf(now.Sub(other.at))
			out.ExitEvents = append(out.ExitEvents, e)
		}
	}
}

func isOversized(s gatewayapi.RejectingSite) bool {
	longest := max(len(s.Namespace), len(s.Site), len(s.Principal))
	for _, f := range s.Facts {
		longest = max(longest, len(f.Sign.Name)+len(f.Meaning))
	}
	return longest > maxPauseBytes || len(s.Facts) > gatewayapi.MaxSiteFacts
}
