package transport

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// severalEntries is the number of different entries of a proxy list that point to their shared
	// vendor account as the cause of refused connections. If that many entries refuse connections, the
	// account is only suspected of being full. If that many are witnesses, which accept a connection
	// only after unused connections were closed, the account gets a ceiling on connections.
	severalEntries = 3
	// maxRefusers bounds account.refusers. Each accepted connection removes one refuser, so this
	// also bounds for how many accepted connections an account is suspected of being full.
	maxRefusers = 8
	// witnessLife is after how many accepted connections without a new witness the witnesses are
	// forgotten. A witness is an entry of a proxy list that has accepted a connection only after
	// unused connections were closed, which suggests that the vendor account is full. A full
	// account soon has another witness, whereas a list that refuses 12% of its connections by
	// chance has one in about 600 connections.
	witnessLife = 32
	// ceilingStep is the interval at which an account's ceiling on connections rises. Each rise can
	// cost a refused connection, but a fixed ceiling would slow the crawl after the account's other
	// users have left.
	ceilingStep = 2 * time.Minute
	// ceilingLife is the time after which an account's ceiling on connections is lifted.
	ceilingLife = 10 * time.Minute
)

// headroom returns how many of a vendor account's connections the gateway leaves free for the
// operator's health probes.
func headroom(connections int) int { return max(connections/8, closedPerRefusal) }

// ceiling is a temporary limit on the gateway's connections to a vendor account. The zero value has
// expired.
type ceiling struct {
	// fullAt is how many connections the gateway had when the account was full.
	fullAt int
	since  time.Time
}

func (c ceiling) active(now time.Time) bool { return now.Sub(c.since) < ceilingLife }

func (c ceiling) lowest() int { return c.fullAt - headroom(c.fullAt) }

// height returns the current limit on connections. It rises in steps that skip the vendor's known
// limit, because exactly at that limit the vendor would refuse the operator's probes and the
// gateway would not notice.
func (c ceiling) height(now time.Time) int {
	steps := int(now.Sub(c.since) / ceilingStep)
	return c.lowest() + steps*2*headroom(c.fullAt)
}

// account finds out whether a vendor limits the connections of a whole list. It only decides, and
// listRoom closes the connections.
//
// Refusals alone only raise the suspicion that the account is full, because dead entries, dead
// sites and wrong passwords cause refusals too. On that suspicion, a few unused connections are
// closed. An entry that accepts a connection only after they were closed is called a witness, and
// several witnesses set a ceiling on the account's connections.
type account struct {
	// sockets counts all connections to the list's entries.
	sockets atomic.Int64
	// opening counts the connections that an entry has yet to accept for a request.
	opening atomic.Int64

	mu sync.Mutex
	// refusers are the entries of the proxy list that have lately refused a connection. Each
	// accepted connection removes the oldest.
	refusers  []string
	witnesses []string
	// sinceWitness counts the connections that were accepted since the last addition to witnesses.
	sinceWitness int
	// unconfirmed, unless it is nil, is an entry of the proxy list that seems to have refused a
	// plain HTTP request. It is added to witnesses, as evidence that the vendor account is full,
	// when any entry accepts a connection.
	unconfirmed *witness
	// spent counts the connections that were closed because the account may be full, and that no
	// new connection has replaced.
	spent int
	// freed is when connections were last closed because the account may be full.
	freed   time.Time
	ceiling ceiling
}

// witness is an entry of a proxy list whose refusal of a connection counts as evidence that the
// list's vendor account is full. connections is how many connections the gateway had to the list at
// the time of the refusal.
type witness struct {
	proxyID     string
	connections int
}

func (c *account) established() int { return int(c.sockets.Load() - c.opening.Load()) }

// excess returns how many connections must be closed before another is opened, and whether the
// account has a ceiling.
func (c *account) excess(now time.Time) (n int, limited bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ceiling.active(now) {
		return 0, false
	}
	return int(c.sockets.Load()) + 1 - c.ceiling.height(now), true
}

// refused notes that the list entry proxyID has refused a connection that can be tried again. It
// reports whether the vendor account may be at its connection limit.
func (c *account) refused(proxyID string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	together := c.addRefuserLocked(proxyID)
	closingHasHelped := len(c.witnesses) > 0
	nearKnownLimit := c.ceiling.active(now) && c.established() > c.ceiling.lowest()
	return together || closingHasHelped || nearKnownLimit
}

// refusedPlain notes that the list entry proxyID seems to have refused a plain HTTP request, and
// reports whether the vendor account may be full. The site itself may have refused the request, and
// such weak evidence never lowers the account's ceiling on connections.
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

// addRefuserLocked notes that an entry has refused a connection, and reports whether several
// entries are refusing connections at the same time.
func (c *account) addRefuserLocked(proxyID string) bool {
	if len(c.refusers) < maxRefusers && !slices.Contains(c.refusers, proxyID) {
		c.refusers = append(c.refusers, proxyID)
	}
	return len(c.refusers) >= severalEntries
}

// allowanceLocked returns how many more connections may be closed on the suspicion that the account
// is full. The bound lets the list keep most of its connections if closing does not help.
func (c *account) allowanceLocked(now time.Time) int {
	if now.Sub(c.freed) > fullTime {
		c.spent = 0
	}
	return headroom(c.established()+c.spent) - c.spent
}

// mayGetRoom reports whether unused connections have just been closed on the suspicion that the
// account is full, or could be closed now.
func (c *account) mayGetRoom(now time.Time, hasUnused bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.freed) < noticeTime {
		return true
	}
	return hasUnused && c.allowanceLocked(now) > 0
}

// spend lets closeUnused close up to n connections on the suspicion that the account is full. It
// reports whether connections have just been closed, by this call or by another.
func (c *account) spend(now time.Time, closeUnused func(n int) (closed int)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if closed := closeUnused(min(c.allowanceLocked(now), closedPerRefusal)); closed > 0 {
		c.spent += closed
		c.freed = now
	}
	return now.Sub(c.freed) < noticeTime
}

// accepted notes that an entry of the proxy list has accepted a connection. w is nil unless the
// entry had refused the connection before, in a way that suggests that the vendor account is full.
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

// accounts tracks the vendor account of each proxy list that is in use.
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
