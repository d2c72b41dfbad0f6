package pace

import (
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// memory is how long a principal stays in a site's Status.
	memory = time.Minute
	// halfLife is that of the turns from which a gateway's share is computed.
	halfLife = 2 * time.Second
	// leastLeft keeps a rounding error from becoming a share.
	leastLeft = 0.001
)

// claims say who wants turns of one site, and who has had how many. A site has few, so they are a list.
type claims struct{ all []*claim }

// claim is one principal at one gateway.
type claim struct {
	gateway   string
	principal *principal
	asked     time.Time
	queue     Queue
	// served orders the claims of one principal. recent counts the turns until asked, with a decay.
	served, recent float64
	// promised is the share that the gateway was last told. Only its latest claim has it.
	promised float64
}

// principal is shared by the claims of one. served orders the principals.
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

// reset prepares for a question of gateway, which lists all that waits there.
func (cs *claims) reset(gateway string, now time.Time) {
	for _, c := range cs.all {
		if c.gateway == gateway || !c.present(now) {
			c.queue = Queue{}
		}
	}
}

// add returns the claim of a line. A new one starts at zero, and limitLag then brings it close to the others.
func (cs *claims) add(gateway string, line *gatewayapi.Line, now time.Time) *claim {
	i := slices.IndexFunc(cs.all, func(c *claim) bool { return c.gateway == gateway && c.principal.name == line.Principal })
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

// isDue reports whether no other claim that is present has had fewer turns than c.
func (cs *claims) isDue(c *claim, now time.Time) bool {
	return !slices.ContainsFunc(cs.all, func(other *claim) bool {
		if other.principal == c.principal {
			return other.present(now) && other.served < c.served
		}
		return other.present(now) && other.principal.served < c.principal.served
	})
}

// limitLag keeps a claim that has wanted little from saving up more than lag turns.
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

// promise returns the part of the recent turns that gateway has had, but no more than the others have left. Each learns its share just
// after its own turns, so the shares of a slow site would otherwise add up to more than the whole.
func (cs *claims) promise(gateway string, now time.Time) float64 {
	var own, all float64
	var latest *claim
	left := 1.0
	for _, c := range cs.all {
		turns := 0.0
		if c.present(now) {
			turns = c.recentAt(now) + 1 // with one more for each claim, a slow site is shared evenly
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

// gatewaysSince counts the gateways that have asked for a turn since then. At a low rate, only a few of them are present at any moment.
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
