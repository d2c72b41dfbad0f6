package blocks

import (
	"slices"
	"time"
)

const (
	// A group is blocked when so many of its exits in a row were set aside, or as many as it has.
	asideToBlock, asideToBlockWorkingGroup = 3, 10
	// The first trial of a blocked group is after firstInterval, and each further one after twice as long.
	firstInterval, longestInterval = time.Minute, time.Hour
	// retrialDelay follows a trial that has shown nothing, for example because the proxy was unreachable.
	retrialDelay = 5 * time.Second
)

// role is why a request goes through a blocked group.
type role uint8

const (
	noRole role = iota
	// newcomer is the one try of a member that has joined since the group was blocked.
	newcomer
	// trial is the timed one, and buyingTrial one that bans its exit if it fails, so that the next has a new address.
	trial
	buyingTrial
)

type groupState struct {
	seen   time.Time
	worked bool
	// streak counts the blocked responses through its exits since the last normal one.
	streak int
	// frontPageRefused says that "/" has been refused since then, so that it is no use as a control.
	frontPageRefused bool
	// reopened are the exits that were suspected again while the group was unpromising. Their verdicts may block it.
	reopened []*exitState
	// aside has the exits that were set aside since the group's last normal response, by ID.
	aside map[string]asideExit
	// holds counts the exits that were paused for failures since then, the last at heldAt. If they are many, pause is for the whole group.
	holds  int
	heldAt time.Time
	pause  pause
	// blockedAt is zero unless the group is blocked. onTrial is the exit of the trial that is under way.
	blockedAt, nextTrial time.Time
	interval             time.Duration
	onTrial              *exitState
}

// asideExit is one that was set aside. proven says that waiting is known not to help it.
type asideExit struct {
	Exit
	proven bool
}

func (s *Site) group(name string, now time.Time) *groupState {
	g := s.groups[name]
	if g == nil {
		g = &groupState{}
		s.groups[name] = g
	}
	g.seen = now
	return g
}

func (g *groupState) blocked() bool { return !g.blockedAt.IsZero() }

// Unpromising reports whether the named group has never worked for the site, and has had several blocked responses in a row. s can be nil.
func (s *Site) Unpromising(group string) bool {
	return s != nil && s.groups[group].unpromising()
}

func (g *groupState) unpromising() bool { return g != nil && !g.worked && g.streak >= proof }

// awaitsVerdict reports whether new requests should wait before they use any exit of g, which can be nil.
func (g *groupState) awaitsVerdict() bool {
	if g == nil || len(g.reopened) == 0 {
		return false
	}
	g.reopened = slices.DeleteFunc(g.reopened, func(x *exitState) bool { return !x.suspected() })
	return len(g.reopened) > 0 && g.unpromising()
}

func (g *groupState) setAside(e Exit, proven bool) {
	if g.aside == nil {
		g.aside = map[string]asideExit{}
	}
	g.aside[e.ID] = asideExit{e, proven}
}

// checkBlocked reports whether g, the group of e, is blocked. It also blocks a group that has shrunk to the exits that were set aside.
func (s *Site) checkBlocked(g *groupState, e Exit, now time.Time) bool {
	limit := min(asideToBlock, e.GroupSize)
	switch {
	case e.Disposable: // another try costs little, and many of a vendor's exits are blocked by chance
		limit = asideToBlockWorkingGroup
	case g.worked:
		limit = min(asideToBlockWorkingGroup, e.GroupSize)
	}
	if len(g.aside) > 0 && len(g.aside) >= limit {
		s.block(g, e.Group, firstInterval, now)
	}
	return g.blocked()
}

// block blocks g, which has that name, with the first trial after interval.
func (s *Site) block(g *groupState, name string, interval time.Duration, now time.Time) {
	for id := range g.aside { // the block keeps them out of use from now on
		if x := s.exits[id]; x != nil {
			x.excluded = time.Time{}
		}
	}
	g.aside = nil
	g.blockedAt = now
	g.interval = interval
	g.nextTrial = now.Add(interval)
	s.table.blocked[g] = blockedGroup{s, name}
}

// Prohibit blocks the named group because its vendor does not allow the site. That rarely changes, so no request waits for a trial.
func (s *Site) Prohibit(group string, now time.Time) {
	s.block(s.group(group, now), group, longestInterval, now)
}

func (s *Site) unblock(g *groupState) {
	if g.onTrial != nil {
		g.onTrial.role = noRole
	}
	*g = groupState{seen: g.seen, worked: g.worked}
	delete(s.table.blocked, g)
}

// roleFor says why e, whose state is x, could take a request now although g is blocked.
func (g *groupState) roleFor(e Exit, x *exitState, now time.Time) role {
	switch {
	case x.role != noRole:
		return noRole
	case e.Joined.After(g.blockedAt) && x.triedAt.Before(g.blockedAt):
		return newcomer
	case g.onTrial == nil && !g.nextTrial.After(now):
		return trial
	}
	return noRole
}

// Begin notes that a request goes through e, which is Open. It reports whether that tests a blocked group, in which case End must be called
// when the try is over. mayBuy is called only for a timed trial, and says that a ban could bring a new address and no other group is left.
func (s *Site) Begin(e Exit, mayBuy func() bool, now time.Time) (testing bool) {
	if s == nil {
		return false
	}
	g := s.groups[e.Group]
	if g == nil || !g.blocked() {
		return false
	}
	x := s.exit(e.ID, now)
	x.role = g.roleFor(e, x, now)
	x.triedAt = now
	if x.role == trial {
		g.onTrial = x
		if mayBuy() {
			x.role = buyingTrial
		}
	}
	return true
}

// End follows a try that has tested a blocked group. If that has neither shown anything nor led to a control request, it is repeated soon.
func (s *Site) End(e Exit, now time.Time) {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	if x.suspected() {
		return
	}
	x.role = noRole
	if g.onTrial == x {
		g.onTrial = nil
		g.nextTrial = now.Add(retrialDelay)
	}
}

// fail notes that the site has refused x in the blocked group, and reports whether that bans x.
func (g *groupState) fail(x *exitState, now time.Time) (ban bool) {
	if g.onTrial != x {
		return false
	}
	g.onTrial = nil
	g.interval = min(2*g.interval, longestInterval)
	g.nextTrial = now.Add(g.interval)
	return x.role == buyingTrial
}
