package lease

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// cooldown keeps one proxy or exit from being used for one target and its subdomains.
type cooldown struct {
	owner *cooldownSet
	// target is a host, or policy.EveryTarget.
	target       string
	result       Result
	since, until time.Time
	place        int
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

// cooldownTable indexes the cooldowns of all sets by their end and by their target.
type cooldownTable struct {
	// most bounds the cooldowns for single targets.
	most  int
	byEnd queue[*cooldown]
	// byTarget leaves out the cooldowns for every target.
	byTarget map[string]map[*cooldownSet]struct{}
}

func newCooldownTable(most int) *cooldownTable {
	return &cooldownTable{
		most:     most,
		byEnd:    newQueue(func(c *cooldown) time.Time { return c.until }, func(c *cooldown) *int { return &c.place }),
		byTarget: map[string]map[*cooldownSet]struct{}{},
	}
}

// start starts or extends the cooldown of set for target, and returns it. If there is no room for another target, it applies to every
// target.
func (t *cooldownTable) start(set *cooldownSet, target string, result Result, until, now time.Time) *cooldown {
	if !t.hasRoom(set, target) {
		target = policy.EveryTarget
	}
	c := set.byTarget.get(target)
	switch {
	case c == nil:
		c = &cooldown{owner: set, target: target, result: result, since: now, until: until}
		t.add(c)
	case until.After(c.until):
		c.until = until
		t.byEnd.moved(c)
	}
	if result == ResultBanned { // a later rate limit does not hide a ban
		c.result = result
	}
	return c
}

func (t *cooldownTable) hasRoom(set *cooldownSet, target string) bool {
	return set.byTarget.get(target) != nil || len(set.byTarget) < MaxTargets && t.byEnd.Len() < t.most
}

func (t *cooldownTable) add(c *cooldown) {
	c.owner.byTarget.add(c)
	t.byEnd.push(c)
	if c.target == policy.EveryTarget {
		return
	}
	if t.byTarget[c.target] == nil {
		t.byTarget[c.target] = map[*cooldownSet]struct{}{}
	}
	t.byTarget[c.target][c.owner] = struct{}{}
}

func (t *cooldownTable) remove(c *cooldown) {
	c.owner.byTarget.remove(c.target)
	t.byEnd.remove(c)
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
