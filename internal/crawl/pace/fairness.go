package pace

import (
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// memory is how long a principal stays in a site's Status after its last request for turns.
	memory = time.Minute
	// halfLife is the half-life of the decaying count of turns from which a gateway's share of a
	// site's rate is computed.
	halfLife = 2 * time.Second
	// leastLeft is the smallest unassigned share of a site's rate that is given to a gateway. It
	// keeps a rounding error from becoming a share.
	leastLeft = 0.001
)

// claims records which principals and gateways want to send requests to one site, and how many
// turns each has had. A site has few claims, so they are kept in a slice.
type claims struct{ all []*claim }

// claim is the demand of one principal at one gateway for a site's turns.
type claim struct {
	gateway   string
	principal *principal
	asked     time.Time
	queue     Queue
	// served counts the claim's turns. Among the claims of one principal, the lowest count goes
	// first.
	served float64
	// recent is an exponentially decaying count of the claim's turns, as of the time asked.
	recent float64
	// promised is the share of the site's rate that the gateway was last given. It is set only in
	// the gateway's latest claim.
	promised float64
}

// principal is the state that all claims of one principal share. served counts its turns, and the
// principal with the lowest count goes first.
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

// reset clears the queue lengths of gateway before its new request for turns is read, because that
// request lists everything that waits there. It also clears the queues of claims that have not
// asked recently.
func (cs *claims) reset(gateway string, now time.Time) {
	for _, c := range cs.all {
		if c.gateway == gateway || !c.present(now) {
			c.queue = Queue{}
		}
	}
}

// add adds a line of waiting requests to its claim, and returns the claim. A new claim starts at
// zero turns, and limitLag then brings it close to the other claims.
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

// isDue reports whether c is next in line, because no other recently active claim has had fewer
// turns.
func (cs *claims) isDue(c *claim, now time.Time) bool {
	return !slices.ContainsFunc(cs.all, func(other *claim) bool {
		if other.principal == c.principal {
			return other.present(now) && other.served < c.served
		}
		return other.present(now) && other.principal.served < c.principal.served
	})
}

// limitLag keeps every claim within lag turns of the others, so that a claim with little demand
// cannot save up turns.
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

// promise returns the share of the site's rate for gateway. That is its part of the recent turns,
// but no more than the other gateways' shares leave. Each gateway learns its share just after its
// own turns, so without that cap the shares of a slow site would add up to more than 1.
func (cs *claims) promise(gateway string, now time.Time) float64 {
	var own, all float64
	var latest *claim
	left := 1.0
	for _, c := range cs.all {
		turns := 0.0
		if c.present(now) {
			// Counting one extra turn for each claim makes the shares of a slow site even.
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

// gatewaysSince counts the gateways that have asked for a turn since the time then. At a low rate,
// only a few of the gateways are asking at any one moment.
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
