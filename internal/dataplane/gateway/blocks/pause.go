package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// pauses follow each other while an exit is rejected. Some servers extend a block of ten seconds with each request, so one is longer.
var pauses = [...]time.Duration{250 * time.Millisecond, time.Second, 4 * time.Second, 11 * time.Second}

const (
	longestPause = len(pauses) - 1
	// probeTime is how long other requests wait for the one that tests an exit after its pause.
	probeTime = time.Second
	// After a long pause, so many requests leave with gaps that halve down to shortestGap.
	staggeredRequests, shortestGap = 3, 100 * time.Millisecond
	// holdsPerGroup is after how many paused exits in a row the others of the group pause too, so that a large one does not go on
	// sending to a site that is down.
	holdsPerGroup = 4
)

// pause keeps requests from an exit or a group.
type pause struct {
	// level counts the pauses since the last normal response, and until is when the last one ends.
	level int
	until time.Time
	// probed is until when a request tests the exit, and shared until when another gateway has it paused.
	probed, shared time.Time
	// staggered counts the requests that must still leave one by one after it.
	staggered int
	// confirmed says that a control request has shown the exit to be the cause.
	confirmed bool
	// hastened says that one of the pauses has been cut short.
	hastened bool
}

func (p *pause) end() time.Time { return policy.Later(p.until, policy.Later(p.probed, p.shared)) }

func (s *Site) pauseExit(id string, x *exitState, d time.Duration, now time.Time) {
	if !x.pause.until.After(now) { // requests that are rejected together count once
		x.pause.level++
	}
	x.pause.until = policy.Later(x.pause.until, now.Add(d))
	x.pause.probed = time.Time{}
	if s.held == nil {
		s.held = map[string]*exitState{}
	}
	s.held[id] = x
	s.table.troubled[s] = struct{}{}
}

// NeedsProbe reports whether a request through the exit with that ID and group must be passed to Probe before it is sent. s can be nil.
func (s *Site) NeedsProbe(id, group string) bool {
	if s == nil {
		return false
	}
	g := s.groups[group]
	return s.held[id] != nil || g != nil && g.pause.level > 0
}

// Probe lets one request at a time through an exit or a group whose pause is over. It reports false if another has been quicker.
func (s *Site) Probe(e Exit, now time.Time) bool {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	if x.pause.end().After(now) || g.pause.end().After(now) {
		return false
	}
	for _, p := range [...]*pause{&x.pause, &g.pause} {
		if p.level > 0 {
			p.probed = now.Add(probeTime + s.history.slowest)
		}
	}
	if p := &x.pause; p.level == 0 && p.staggered > 0 {
		p.staggered--
		p.probed = now.Add(shortestGap << p.staggered)
		if p.staggered == 0 {
			delete(s.held, e.ID)
		}
	}
	return true
}

func (s *Site) holdGroup(g *groupState, now time.Time) {
	g.holds++
	g.heldAt = now
	if p := &g.pause; g.holds >= holdsPerGroup && !p.until.After(now) {
		*p = pause{level: p.level + 1, until: now.Add(pauses[min(p.level, longestPause)])}
	}
}

// ShareUntil pauses the exit with that ID until then, because another gateway tests it.
func (s *Site) ShareUntil(id string, until, now time.Time) {
	x := s.exit(id, now)
	x.pause.shared = until
	if until.After(now) && !x.suspected() {
		x.diagnosis = nil
		x.pause.until = time.Time{}
	}
}

// IsShared reports whether another gateway tests the exit with that ID. s can be nil.
func (s *Site) IsShared(id string, now time.Time) bool {
	return s != nil && s.exits[id] != nil && s.exits[id].pause.shared.After(now)
}
