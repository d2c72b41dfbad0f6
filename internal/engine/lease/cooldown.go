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
	target       string
	result       Result
	since, until time.Time
	// principal is the one that a cooldown for a single target counts for.
	principal string
	// liftable says that only gateways' bans have asked for it, so that a gateway may end it.
	liftable bool
	// place and amongOwn are its positions among all cooldowns and among those of its principal.
	place, amongOwn int
}

// ended reports whether c has left its table.
func (c *cooldown) ended() bool { return c.owner.byTarget.get(c.target) != c }

// cooldownSet has the cooldowns of one account or one exit.
type cooldownSet struct {
	// id names the account or exit to gateways. It is set with the first cooldown.
	id       string
	byTarget targetSet
	// seats are the proxies that they apply to now: at most one for an account, any number for an exit.
	seats []*seat
	// The set belongs to either an exit or an account.
	exit    *exit
	account *account
}

// addTo adds the cooldowns of the set that apply to target to sum.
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

// firstOfLargest returns the cooldown for a single target that ends first, of the principal that has the most in the set.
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

// cooldownTable indexes the cooldowns of all sets by their end and by their target.
type cooldownTable struct {
	// most bounds the cooldowns for single targets.
	most  int
	byEnd queue[*cooldown]
	// byTarget leaves out the cooldowns for every target.
	byTarget map[string]map[*cooldownSet]struct{}
	// byPrincipal leaves them out too.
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

// overflow says what happens to a cooldown for which there is no room.
type overflow uint8

const (
	// widen makes it a cooldown for every target, which loses no ban.
	widen overflow = iota
	// displace removes a cooldown of the principal that has the most, because widening would hurt the other principals.
	displace
	// exceed keeps it anyway.
	exceed
)

// cooldownRequest asks for a cooldown.
type cooldownRequest struct {
	principal string
	overflow  overflow
	target    string
	result    Result
	until     time.Time
	liftable  bool
}

// start starts or extends a cooldown of set, and returns it. displaced is the cooldown that it has removed to make room, or nil.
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
	c = &cooldown{owner: set, target: req.target, result: req.result, since: now, until: req.until, principal: req.principal, liftable: req.liftable}
	t.add(c)
	return c, displaced
}

// extend applies a further report to c. It then counts for whichever of the two principals holds less, so that the other cannot have it
// displaced.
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

// setsFor returns the sets with a cooldown that applies to target, apart from cooldowns for every target. Beyond limit sets it can be
// incomplete. The result must not be changed.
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
