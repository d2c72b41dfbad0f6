package lease

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// exit is what a site bans. It exists while a proxy uses it or a cooldown applies to it.
type exit struct {
	key fleet.ExitKey
	cooldowns
}

// exit returns the exit under key, and creates it if necessary. l.mu is held.
func (l *Ledger) exit(key fleet.ExitKey) *exit {
	e := l.exits[key]
	if e == nil {
		e = &exit{key: key}
		e.exit = e
		l.exits[key] = e
	}
	return e
}

// setExits moves s to the exits under keys, and reports whether it left one that is in cooldown. l.mu is held.
func (l *Ledger) setExits(s *seat, keys [2]fleet.ExitKey) (warmer bool) {
	for i, key := range keys {
		if old := s.exits[i]; old != nil && old.key != key {
			s.exits[i], warmer = nil, warmer || len(old.byTarget) > 0
			old.seats = slices.DeleteFunc(old.seats, func(other *seat) bool { return other == s })
			l.dropIfUnused(old)
		}
		if s.exits[i] == nil && key != (fleet.ExitKey{}) {
			s.exits[i] = l.exit(key)
			s.exits[i].seats = append(s.exits[i].seats, s)
		}
	}
	s.rememberExits()
	return warmer
}

// rememberExits keeps the exits in the account, for reports that arrive after the proxy has lost its address or has left.
func (s *seat) rememberExits() {
	if s.account == nil {
		return
	}
	for i, e := range s.exits {
		if e != nil {
			s.account.exits[i] = e.key
		} else if s.offered && !s.gone {
			s.account.exits[i] = fleet.ExitKey{}
		}
	}
}

func (l *Ledger) dropIfUnused(e *exit) {
	if e != nil && len(e.seats) == 0 && len(e.byTarget) == 0 {
		delete(l.exits, e.key)
	}
}
