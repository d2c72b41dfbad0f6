package lease

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
)

// cooldowns are those of one account or one exit, by target. The empty target stands for every target.
type cooldowns struct {
	// id names the account or exit to gateways. It is set with the first cooldown.
	id       string
	byTarget targetSet
	// seats are the proxies that they apply to now: at most one for an account, any number for an exit.
	seats []*seat
	// They belong to either an exit or an account.
	exit    *exit
	account *account
}

type cooldown struct {
	owner        *cooldowns
	target       string
	result       Result
	since, until time.Time
	place        int
}

// until returns when the cooldowns stop applying to target, or the zero time if none does.
func (cs *cooldowns) until(target string) (until time.Time) {
	if len(cs.byTarget) == 0 {
		return until
	}
	if c := cs.byTarget.get(""); c != nil {
		until = c.until
	}
	for name := range namesOf(target) {
		if c := cs.byTarget.get(name); c != nil && c.until.After(until) {
			until = c.until
		}
	}
	return until
}

// withParents returns a target that stands for the hosts and all their parent domains. Rankings and lines of waiting requests
// treat it like any other target.
func withParents(hosts ...string) string { return " " + strings.Join(slices.Compact(hosts), " ") }

// namesOf yields the targets of the cooldowns that apply to target, apart from the empty one.
func namesOf(target string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !strings.HasPrefix(target, " ") {
			yield(target)
			return
		}
		for _, name := range strings.Fields(target) {
			for ; name != ""; _, name, _ = strings.Cut(name, ".") {
				if !yield(name) {
					return
				}
			}
		}
	}
}

// coolingFor returns the accounts and exits that have a cooldown for target. The result must not be changed.
func (l *Ledger) coolingFor(target string) (sets map[*cooldowns]struct{}) {
	for name := range namesOf(target) {
		more := l.targets[name]
		if len(more) > len(sets) {
			sets, more = more, sets
		}
		if len(more) > 0 && len(sets) <= maxPassedSets { // beyond that, callers look only at the size
			sets = maps.Clone(sets)
			maps.Copy(sets, more)
		}
	}
	return sets
}

// cooldowns yields the sets that apply to s: its own and those of its exits.
func (s *seat) cooldowns() iter.Seq[*cooldowns] {
	return func(yield func(*cooldowns) bool) {
		if s.account != nil && !yield(&s.account.cooldowns) {
			return
		}
		for _, e := range s.exits {
			if e != nil && !yield(&e.cooldowns) {
				return
			}
		}
	}
}

// cool starts or extends the cooldown for target. If there is no room for another target, it applies to every target.
func (l *Ledger) cool(cs *cooldowns, target string, result Result, until, now time.Time) {
	c := cs.byTarget.get(target)
	if c == nil && target != "" && (len(cs.byTarget) >= MaxTargets || l.cooling.Len() >= l.o.MaxCooldowns) {
		l.cool(cs, "", result, until, now)
		return
	}
	switch {
	case c == nil:
		c = &cooldown{owner: cs, target: target, result: result, since: now, until: until}
		cs.byTarget.add(c)
		l.cooling.push(c)
		l.cold(c)
	case until.After(c.until):
		c.until = until
		l.cooling.moved(c)
	}
	if result == ResultBanned { // a later rate limit does not hide a ban
		c.result = result
	}
	l.journal.cooldown(c)
	l.noteCooldown(c)
	for _, s := range cs.seats {
		l.refresh(s, now)
	}
}

// cold adds c to the index by target.
func (l *Ledger) cold(c *cooldown) {
	if c.target == "" {
		return
	}
	if l.targets[c.target] == nil {
		l.targets[c.target] = map[*cooldowns]struct{}{}
	}
	l.targets[c.target][c.owner] = struct{}{}
}

// warm ends the cooldown for target early, or all of them if target is empty.
func (l *Ledger) warm(cs *cooldowns, target string) {
	for _, c := range slices.Clone(cs.byTarget) {
		if target == "" || target == c.target {
			l.cooling.remove(c)
			l.journal.cooldown(c)
			l.warmed(c)
		}
	}
}

// warmed forgets c, which has already left the queue.
func (l *Ledger) warmed(c *cooldown) {
	l.noteCooldown(c)
	cs := c.owner
	cs.byTarget.remove(c.target)
	if cold := l.targets[c.target]; cold != nil {
		if delete(cold, cs); len(cold) == 0 {
			delete(l.targets, c.target)
		}
	}
	for _, s := range cs.seats {
		l.reconsider(s, l.last)
	}
	l.dropIfUnused(cs.exit)
}

// reconsider refreshes s after a cooldown has stopped applying to it, and offers it to requests that wait for that target.
func (l *Ledger) reconsider(s *seat, now time.Time) {
	if l.refresh(s, now); s.hindrance == hindranceNone {
		l.queue.freed(s)
	}
}
