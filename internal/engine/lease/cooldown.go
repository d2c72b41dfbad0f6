package lease

import (
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// cooldown keeps one proxy or exit from being used for one target and its subdomains.
type cooldown struct {
	owner *cooldownSet
	// target is a host, or policy.EveryTarget.
	target string
	result Result
	since  time.Time
	until  time.Time
	// principal is the principal against whose share of the limits the cooldown counts, if it is
	// for a single target.
	principal string
	// liftable says that only bans found by gateways have started or extended the cooldown, so a
	// gateway may end it early.
	liftable bool
	// place is the cooldown's position in the queue of all cooldowns.
	place int
	// amongOwn is the cooldown's position in the queue of its principal's cooldowns.
	amongOwn int
}

// ended reports whether c has been removed from the cooldowns of its owner.
func (c *cooldown) ended() bool { return c.owner.byTarget.get(c.target) != c }

// cooldownSet holds the cooldowns of one owner, which is either a proxy's account or an exit.
type cooldownSet struct {
	// id identifies the owner of these cooldowns, a proxy instance or an exit, to gateways. It is
	// set when the first cooldown starts.
	id       string
	byTarget targetSet
	// seats are the proxies to which the cooldowns currently apply: at most one proxy for an
	// account, and any number for an exit.
	seats []*seat
	// exit is the exit that owns this set of cooldowns, or nil if a proxy's account owns the set.
	exit *exit
	// account is the record of the proxy that owns this set of cooldowns, or nil if an exit owns
	// the set.
	account *account
}

// addTo returns sum combined with those cooldowns of the set that apply to target.
func (set *cooldownSet) addTo(sum policy.Cooldown, target policy.Target, now time.Time) policy.Cooldown {
	if len(set.byTarget) == 0 {
		return sum
	}

	for name := range target.Names() {
		if c := set.byTarget.get(name); c != nil {
			sum = sum.Add(policy.Cooldown{Until: c.until, Banned: c.result == ResultBanned}, now)
		}
	}
	return sum
}

// firstOfLargest finds the principal that has the most single-target cooldowns in the set, and
// returns its cooldown that ends first.
func (set *cooldownSet) firstOfLargest(asking string) *cooldown {
	byPrincipal := map[string][]*cooldown{}
	for _, c := range set.byTarget {
		if c.target != policy.EveryTarget {
			byPrincipal[c.principal] = append(byPrincipal[c.principal], c)
		}
	}
	largest := fair.Largest(byPrincipal, func(own []*cooldown) int { return len(own) }, asking)
	return slices.MinFunc(byPrincipal[largest], func(a, b *cooldown) int { return a.until.Compare(b.until) })
}

// cooldownTable indexes the cooldowns of all proxies and exits by their end time and by their target.
type cooldownTable struct {
	// most limits the number of cooldowns for single targets.
	most  int
	byEnd queue[*cooldown]
	// byTarget maps a target to the sets that have a cooldown for it. It leaves out the cooldowns
	// that apply to every target.
	byTarget map[string]map[*cooldownSet]struct{}
	// byPrincipal holds each principal's cooldowns. It leaves out the cooldowns that apply to every
	// target.
	byPrincipal holdings[*cooldown]
}

func newCooldownTable(most int) *cooldownTable {
	until := func(c *cooldown) time.Time { return c.until }
	return &cooldownTable{
		most:        most,
		byEnd:       newQueue(until, func(c *cooldown) *int { return &c.place }),
		byPrincipal: newHoldings(until, func(c *cooldown) *int { return &c.amongOwn }),
		byTarget:    map[string]map[*cooldownSet]struct{}{},
	}
}

// overflow says what happens to a new cooldown when a limit on the number of cooldowns is reached.
type overflow uint8

const (
	// widen turns the new cooldown into a cooldown for every target, so that no ban is lost.
	widen overflow = iota
	// displace makes room by removing a cooldown of the principal that has the most cooldowns. It
	// is used because a cooldown for every target would hurt the other principals.
	displace
	// exceed adds the new cooldown although that exceeds the limit on the number of cooldowns.
	exceed
)

// cooldownRequest describes a cooldown to start or extend.
type cooldownRequest struct {
	principal string
	overflow  overflow
	target    string
	result    Result
	until     time.Time
	liftable  bool
}

// start starts or extends a cooldown in set, and returns it. displaced is another cooldown that
// start has removed to stay within the limits on cooldowns, or nil.
func (t *cooldownTable) start(set *cooldownSet, req cooldownRequest, now time.Time) (c, displaced *cooldown) {
	switch {
	case req.overflow == exceed, req.target == policy.EveryTarget, set.byTarget.get(req.target) != nil:
	case req.overflow == widen:
		if len(set.byTarget) >= MaxTargets || t.byEnd.Len() >= t.most {
			req.target = policy.EveryTarget
		}
	case len(set.byTarget) >= MaxTargets:
		displaced = set.firstOfLargest(req.principal)
	case t.byPrincipal.total >= t.most:
		displaced = t.byPrincipal.firstOfLargest(req.principal)
	}

	if displaced != nil {
		t.remove(displaced)
	}
	if c = set.byTarget.get(req.target); c != nil {
		t.extend(c, req)
		return c, nil
	}

	c = &cooldown{
		owner:     set,
		target:    req.target,
		result:    req.result,
		since:     now,
		until:     req.until,
		principal: req.principal,
		liftable:  req.liftable,
	}
	t.add(c)
	return c, displaced
}

// extend applies a further report to the cooldown c. Each cooldown counts against one principal's
// share of the limits. c is assigned to whichever has fewer cooldowns, its current principal or the
// reporting one, so that the principal with more cannot cause c to be evicted.
func (t *cooldownTable) extend(c *cooldown, req cooldownRequest) {
	t.remove(c)
	if req.until.After(c.until) {
		c.until = req.until
	}
	c.liftable = c.liftable && req.liftable
	if req.result == ResultBanned { // a later rate limit does not hide a ban
		c.result = req.result
	}
	if t.byPrincipal.count(req.principal) <= t.byPrincipal.count(c.principal) {
		c.principal = req.principal
	}
	t.add(c)
}

func (t *cooldownTable) add(c *cooldown) {
	c.owner.byTarget.add(c)
	t.byEnd.push(c)
	if c.target == policy.EveryTarget {
		return
	}

	t.byPrincipal.push(c.principal, c)
	if t.byTarget[c.target] == nil {
		t.byTarget[c.target] = map[*cooldownSet]struct{}{}
	}
	t.byTarget[c.target][c.owner] = struct{}{}
}

func (t *cooldownTable) remove(c *cooldown) {
	c.owner.byTarget.remove(c.target)
	t.byEnd.remove(c)
	if c.target == policy.EveryTarget {
		return
	}

	t.byPrincipal.remove(c.principal, c)
	delete(t.byTarget[c.target], c.owner)
	if len(t.byTarget[c.target]) == 0 {
		delete(t.byTarget, c.target)
	}
}

// takeExpired removes and returns one cooldown that is over by now, or returns nil.
func (t *cooldownTable) takeExpired(now time.Time) *cooldown {
	c, ok := t.byEnd.first()
	if !ok || c.until.After(now) {
		return nil
	}
	t.remove(c)
	return c
}

// setsFor returns the cooldown sets (one per proxy or exit) that have a cooldown which applies to
// target, apart from cooldowns for every target. If there are more than limit such sets, the result
// can be incomplete. The result must not be changed.
func (t *cooldownTable) setsFor(target policy.Target, limit int) (sets map[*cooldownSet]struct{}) {
	if len(t.byTarget) == 0 {
		return nil
	}

	for name := range target.Names() {
		more := t.byTarget[name]
		if len(more) > len(sets) {
			sets, more = more, sets
		}
		if len(more) > 0 && len(sets) <= limit {
			sets = maps.Clone(sets)
			maps.Copy(sets, more)
		}
	}
	return sets
}
