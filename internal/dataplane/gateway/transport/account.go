package transport

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// severalEntries is how many entries of a list must agree before their account is taken for the cause.
	severalEntries = 3
	// maxRefusers bounds for how many accepted connections a suspicion can last.
	maxRefusers = 8
	// witnessLife is for how many accepted connections the witnesses wait for the next witness. A full account soon has one, and a list
	// that refuses 12% of its connections by chance has one in about 600 connections.
	witnessLife = 32
	// A ceiling rises after each ceilingStep, and ends after ceilingLife.
	// Each rise can cost a refused connection, but a ceiling that stayed would slow the crawl after the account's other users have left.
	ceilingStep, ceilingLife = 2 * time.Minute, 10 * time.Minute
)

// headroom is how many of an account's connections are left to the operator's probes.
func headroom(connections int) int { return max(connections/8, closedPerRefusal) }

// ceiling bounds the connections of an account. The zero value has ended.
type ceiling struct {
	// fullAt is how many connections the gateway had when the account was full.
	fullAt int
	since  time.Time
}

func (c ceiling) active(now time.Time) bool { return now.Sub(c.since) < ceilingLife }

func (c ceiling) lowest() int { return c.fullAt - headroom(c.fullAt) }

// height rises in steps that skip the known limit. Exactly at the limit, the vendor would refuse the probes and the gateway would not notice.
func (c ceiling) height(now time.Time) int {
	steps := int(now.Sub(c.since) / ceilingStep)
	return c.lowest() + steps*2*headroom(c.fullAt)
}

// account finds out whether a vendor limits the connections of a whole list. It only decides, and listRoom closes the connections.
//
// Refusals alone only raise a suspicion, because dead entries, dead sites and wrong passwords cause them too. A suspicion costs a few unused
// connections. An entry that accepts a connection only after those were closed is a witness, and several witnesses set the ceiling.
type account struct {
	// sockets counts all connections to the entries, and opening the connections that an entry has yet to accept for a request.
	sockets, opening atomic.Int64

	mu sync.Mutex
	// refusers are the entries that have lately refused a connection. Each accepted connection removes the oldest.
	refusers  []string
	witnesses []string
	// sinceWitness counts the connections that were accepted after the last witness.
	sinceWitness int
	// unconfirmed becomes a witness when any entry accepts a connection, unless it is nil.
	unconfirmed *witness
	// spent counts the connections that were closed on suspicion and that no new connection has replaced. freed is when it last grew.
	spent   int
	freed   time.Time
	ceiling ceiling
}

// witness is an entry that has refused a connection while the gateway had so many connections to the list.
type witness struct {
	proxyID     string
	connections int
}

func (c *account) established() int { return int(c.sockets.Load() - c.opening.Load()) }

// excess returns how many connections must be closed before another is opened, and whether there is a ceiling.
func (c *account) excess(now time.Time) (n int, limited bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ceiling.active(now) {
		return 0, false
	}
	return int(c.sockets.Load()) + 1 - c.ceiling.height(now), true
}

// refused notes a refusal that can be tested by connecting again, and reports whether the account may be full.
func (c *account) refused(proxyID string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	together := c.addRefuserLocked(proxyID)
	closingHasHelped := len(c.witnesses) > 0
	nearKnownLimit := c.ceiling.active(now) && c.established() > c.ceiling.lowest()
	return together || closingHasHelped || nearKnownLimit
}

// refusedPlain is like refused, for a plain request that the site may have refused itself. Such weak evidence never lowers a ceiling.
func (c *account) refusedPlain(proxyID string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.addRefuserLocked(proxyID) {
		return false
	}
	if connections := c.established(); !c.ceiling.active(now) || connections >= c.ceiling.fullAt {
		c.unconfirmed = &witness{proxyID, connections}
	}
	return true
}

// addRefuserLocked reports whether several entries refuse connections together.
func (c *account) addRefuserLocked(proxyID string) bool {
	if len(c.refusers) < maxRefusers && !slices.Contains(c.refusers, proxyID) {
		c.refusers = append(c.refusers, proxyID)
	}
	return len(c.refusers) >= severalEntries
}

// allowanceLocked returns how many connections may be closed on suspicion. If closing does not help, the list thus keeps most of them.
func (c *account) allowanceLocked(now time.Time) int {
	if now.Sub(c.freed) > fullTime {
		c.spent = 0
	}
	return headroom(c.established()+c.spent) - c.spent
}

// mayGetRoom reports whether connections have just been closed on suspicion, or could be closed.
func (c *account) mayGetRoom(now time.Time, hasUnused bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.freed) < noticeTime {
		return true
	}
	return hasUnused && c.allowanceLocked(now) > 0
}

// spend lets closeUnused close up to n connections on suspicion. It reports whether the account has just got room, by this call or by another.
func (c *account) spend(now time.Time, closeUnused func(n int) (closed int)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if closed := closeUnused(min(c.allowanceLocked(now), closedPerRefusal)); closed > 0 {
		c.spent += closed
		c.freed = now
	}
	return now.Sub(c.freed) < noticeTime
}

// accepted notes that an entry has accepted a connection. w is nil unless that makes the entry a witness.
func (c *account) accepted(w *witness, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spent = max(c.spent-1, 0)
	if len(c.refusers) > 0 {
		c.refusers = slices.Delete(c.refusers, 0, 1)
	}
	c.sinceWitness++
	switch {
	case w != nil:
		c.addWitnessLocked(w, now)
	case c.unconfirmed != nil:
		c.addWitnessLocked(c.unconfirmed, now)
	case c.sinceWitness > witnessLife:
		c.witnesses = nil
	}
}

func (c *account) addWitnessLocked(w *witness, now time.Time) {
	c.unconfirmed = nil
	c.sinceWitness = 0
	if len(c.witnesses) < severalEntries && !slices.Contains(c.witnesses, w.proxyID) {
		c.witnesses = append(c.witnesses, w.proxyID)
	}
	if len(c.witnesses) == severalEntries {
		c.ceiling = ceiling{fullAt: w.connections, since: now}
	}
}

// accounts has the account of each list that is in use.
type accounts struct {
	mu     sync.Mutex
	byList map[string]*account
	pruned time.Time
}

func (all *accounts) of(list string, now time.Time) *account {
	all.mu.Lock()
	defer all.mu.Unlock()
	if now.Sub(all.pruned) > ceilingLife {
		all.pruned = now
		maps.DeleteFunc(all.byList, func(_ string, c *account) bool {
			_, limited := c.excess(now)
			return !limited && c.sockets.Load() == 0
		})
	}
	c := all.byList[list]
	if c == nil {
		c = &account{}
		all.byList[list] = c
	}
	return c
}
