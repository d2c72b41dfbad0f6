package lease

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// exit is the identity that a site sees and bans, such as an IP address, with its cooldowns. The
// record exists while a proxy uses the exit or a cooldown applies to it.
type exit struct {
	key       fleet.ExitKey
	cooldowns cooldownSet
}

// exitTable has the exits by key.
type exitTable map[fleet.ExitKey]*exit

// get returns the exit under key, and creates it if necessary.
func (t exitTable) get(key fleet.ExitKey) *exit {
	e := t[key]
	if e == nil {
		e = &exit{key: key}
		e.cooldowns.exit = e
		t[key] = e
	}
	return e
}

// move assigns the proxy s to the exits under keys, and reports whether s has thereby left an exit
// that is in cooldown.
func (t exitTable) move(s *seat, keys [2]fleet.ExitKey) (leftCooldown bool) {
	for i, key := range keys {
		if old := s.exits[i]; old != nil && old.key != key {
			s.exits[i] = nil
			leftCooldown = leftCooldown || len(old.cooldowns.byTarget) > 0
			old.cooldowns.seats = slices.DeleteFunc(old.cooldowns.seats, func(other *seat) bool { return other == s })
			t.dropIfUnused(old)
		}

		if s.exits[i] == nil && key != (fleet.ExitKey{}) {
			e := t.get(key)
			e.cooldowns.seats = append(e.cooldowns.seats, s)
			s.exits[i] = e
		}
	}

	s.rememberExits()
	return leftCooldown
}

// dropIfUnused forgets e unless a proxy or a cooldown needs it. e can be nil.
func (t exitTable) dropIfUnused(e *exit) {
	if e != nil && len(e.cooldowns.seats) == 0 && len(e.cooldowns.byTarget) == 0 {
		delete(t, e.key)
	}
}
