package pace

import (
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// memory is how long a principal stays in a site's Status after a gateway last asked to
	// schedule its requests.
	memory = time.Minute
	// halfLife is the half-life of the decaying count of allowed requests, from which a gateway's
	// share of a site's rate is computed.
	halfLife = 2 * time.Second
	// leastLeft is the smallest unassigned fraction of a site's rate that is still given to a
	// gateway. It keeps a rounding error from being given out.
	leastLeft = 0.001
)

// claims records which principals and gateways want to send requests to one site, and how many
// requests each has been allowed. A site has few claims, so they are kept in a slice.
type claims struct{ all []*claim }

// claim records the demand of one principal at one gateway for requests to a site, and how many it
// has been allowed.
type claim struct {
	gateway   string
	principal *principal
	asked     time.Time
	queue     Queue
	// served counts the requests that this principal was allowed to send through this gateway.
	// Among the gateways of one principal, the lowest count goes first.
	served float64
	// recent is an exponentially decaying count of the requests that this principal was allowed at
	// this gateway. It was last decayed at the time in the field asked.
	recent float64
	// promised is the fraction of the site's rate that the gateway was last told it may use without
	// the operator. Of the gateway's claims, only the most recently updated one has it.
	promised float64
}

// principal holds what one principal's claims at all gateways have in common. served counts the
// requests that it was allowed to send, and the principal with the lowest count goes first.
type principal struct {
	name   string
	served float64
}

func (c *claim) present(now time.Time) bool { return now.Sub(c.asked) < presence }

func (c *claim) serve() {
	c.served++
	c.recent++
	c.principal.served++
	c.queue.Waiting--
}

func (c *claim) recentAt(now time.Time) float64 {
	return c.recent * math.Exp2(-float64(now.Sub(c.asked))/float64(halfLife))
}

// reset clears the recorded queue lengths of gateway before its new SiteDemand is read, because
// that lists every request that waits there. It also clears the queue lengths that no gateway has
// reported recently.
func (cs *claims) reset(gateway string, now time.Time) {
	for _, c := range cs.all {
		if c.gateway == gateway || !c.present(now) {
			c.queue = Queue{}
		}
	}
}

// add adds a queue of waiting requests to the claim of its principal at gateway, and returns the
// claim. A new claim takes its count of allowed requests from another claim of the same principal.
// A new principal starts at most one request behind the principal with the highest count.
func (cs *claims) add(gateway string, line *gatewayapi.Line, now time.Time) *claim {
	i := slices.IndexFunc(cs.all, func(c *claim) bool {
		return c.gateway == gateway && c.principal.name == line.Principal
	})
	if i < 0 {
		i = len(cs.all)
		cs.all = append(cs.all, cs.newClaim(gateway, line.Principal))
	}

	c := cs.all[i]
	c.recent = c.recentAt(now)
	c.asked = now
	c.queue.Waiting += line.Waiting
	c.queue.Wait = max(c.queue.Wait, line.Waited.Duration())
	return c
}

func (cs *claims) newClaim(gateway, name string) *claim {
	c := &claim{gateway: gateway, principal: &principal{name: name}}
	for _, other := range cs.all {
		if other.principal.name == name {
			c.principal = other.principal
			c.served = other.served
			return c
		}
		c.principal.served = max(c.principal.served, other.principal.served-1)
	}
	return c
}

// isDue reports whether the principal and gateway of c come next, because no other recently active
// claim has been allowed fewer requests.
func (cs *claims) isDue(c *claim, now time.Time) bool {
	return !slices.ContainsFunc(cs.all, func(other *claim) bool {
		if other.principal == c.principal {
			return other.present(now) && other.served < c.served
		}
		return other.present(now) && other.principal.served < c.principal.served
	})
}

// limitLag raises each claim's count of allowed requests to within lag of the others, so that a
// principal or gateway with little demand cannot save up credit.
func (cs *claims) limitLag(lag float64) {
	for _, c := range cs.all {
		for _, other := range cs.all {
			if other.principal == c.principal {
				c.served = max(c.served, other.served-lag)
			}
			c.principal.served = max(c.principal.served, other.principal.served-lag)
		}
	}
}

// promise returns the fraction of the site's rate that gateway may use without the operator. That
// is its part of the recently allowed requests, but no more than the other gateways' fractions
// leave. Each gateway learns its fraction just after its own requests were allowed, so without that
// cap the fractions of a slow site would add up to more than 1.
func (cs *claims) promise(gateway string, now time.Time) float64 {
	var own, all float64
	var latest *claim
	left := 1.0
	for _, c := range cs.all {
		turns := 0.0
		if c.present(now) {
			// Count one extra request for each principal at each gateway, so that the rate of a
			// slow site is shared evenly.
			turns = c.recentAt(now) + 1
		}

		all += turns
		switch {
		case c.gateway == gateway:
			own += turns
			c.promised = 0
			if latest == nil || c.asked.After(latest.asked) {
				latest = c
			}
		case c.present(now):
			left -= c.promised
		}
	}

	if latest == nil || left < leastLeft {
		return 0
	}
	latest.promised = min(own/max(all, 1), left)
	return latest.promised
}

func (cs *claims) sharers(now time.Time) (n int) {
	for _, c := range cs.all {
		if c.present(now) && c.promised > 0 {
			n++
		}
	}
	return n
}

// gatewaysSince counts the gateways that have asked to schedule a request to the site since the
// time then. At a low rate, only a few of the gateways are asking at any one moment.
func (cs *claims) gatewaysSince(then time.Time) int {
	gateways := map[string]struct{}{}
	for _, c := range cs.all {
		if c.asked.After(then) {
			gateways[c.gateway] = struct{}{}
		}
	}
	return len(gateways)
}

func (cs *claims) queues(now time.Time) map[string]Queue {
	queues := map[string]Queue{}
	for _, c := range cs.all {
		q := queues[c.principal.name]
		if c.present(now) && c.queue.Waiting > 0 {
			q = Queue{Waiting: q.Waiting + c.queue.Waiting, Wait: max(q.Wait, c.queue.Wait)}
		}
		queues[c.principal.name] = q
	}
	return queues
}
