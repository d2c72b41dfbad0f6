package check

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// A proxy can add its client's address to an http:// request, as Squid does by default:
// https://www.squid-cache.org/Doc/config/forwarded_for/. A site's load balancer writes the exit's
// address into the same fields. The page over https:// shows how many addresses are the site's own,
// because a proxy can add nothing there. A direct request would itself give the user's address away.

const (
	reasonLeak = "AddressLeaked"
	causeLeak  = "the proxy gives your address to http:// sites, in a field such as X-Forwarded-For; " +
		"in Squid, set forwarded_for delete"
	// controlTries is through how many entries the page is requested over https://.
	controlTries = 3
)

// failLeaks fails the entries that have added an address to their request for the page. turns
// paces its own requests.
func (c *checker) failLeaks(ctx context.Context, entries []*entry, page v1alpha1.Probe, turns *rate.Limiter) {
	scheme, rest, _ := strings.Cut(page.URL, "://")
	suspects := slices.DeleteFunc(passing(entries), func(e *entry) bool { return len(e.forwarded) == 0 })
	if !strings.EqualFold(scheme, "http") || len(suspects) == 0 {
		return
	}

	page.URL = "https://" + rest
	ofSite := c.countSitesOwn(ctx, suspects, page, turns)
	if ctx.Err() != nil {
		return
	}

	for _, e := range suspects {
		if len(e.forwarded) > ofSite && !e.forwardsOnlyItself() {
			e.probe = health.Result{Reason: reasonLeak, Message: causeLeak, AtProxy: true}
			e.visit = visit{}
		}
	}
}

// countSitesOwn returns the number of forwarded addresses on the secure page, or 0 if there is no
// such page.
func (c *checker) countSitesOwn(
	ctx context.Context, entries []*entry, secure v1alpha1.Probe, turns *rate.Limiter,
) (count int) {
	for _, e := range entries[:min(len(entries), controlTries)] {
		target := e.target(secure)
		target.OnResponse = func(r *health.Response) { count = len(forwardedAddresses(r.Body.Content)) }
		if turns.Wait(ctx) != nil || c.prober.Probe(ctx, target).OK {
			break
		}
	}
	return count
}

// forwardsOnlyItself reports whether the site has seen no address but the proxy's. On loopback,
// that is also the client's.
func (e *entry) forwardsOnlyItself() bool {
	distinct := slices.Compact(slices.Clone(e.forwarded))
	return len(distinct) == 1 && distinct[0].String() == e.Host && !distinct[0].IsLoopback()
}
