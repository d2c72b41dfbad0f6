package blocks

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// asideTime is how long an exit that was set aside is left alone while its group is not blocked.
const asideTime = time.Minute

// Exit is a proxy as it matters here.
type Exit struct {
	// ID differs between two instances under one Name.
	ID, Name string
	Group    string
	// GroupSize counts the available members of the group, and Joined is when this one became available.
	GroupSize int
	Joined    time.Time
	// Disposable says that the group has any number of exits like this one, which is dropped once it is refused. GroupSize and Joined are unset then.
	Disposable bool
	// Replaceable says that a ban could bring a new address.
	Replaceable bool
}

// Standing says whether an exit may take a request for a site.
type Standing uint8

// The standings.
const (
	Open Standing = iota
	// Suspected lasts while a control request is under way, and Paused until the exit is tested again.
	Suspected
	Paused
	// Excluded is for an exit that is set aside, or whose ban the operator has not confirmed yet.
	Excluded
	// Blocked is for the members of a blocked group.
	Blocked
)

// Verdict is what a try that was not normal has turned out to mean.
type Verdict uint8

// The verdicts.
const (
	// Undecided means that a control request is under way.
	Undecided Verdict = iota
	// Refused means that the site refuses the exit for long, and Held that the exit is paused.
	Refused
	Held
	// Presumed is Held without a control request, because the site is known to limit requests in this way.
	Presumed
	// Forbidden means that the site refuses the URL.
	Forbidden
	// Occasional means that the URL or chance is to blame, so that a later try may succeed.
	Occasional
	// Unknown means that there is no control that could tell.
	Unknown
)

// Outcome is all that follows from one observation.
type Outcome struct {
	Verdict Verdict
	// Unproven says that the exit may still be to blame, if the URL succeeds elsewhere.
	Unproven bool
	// Bans are the exits that must be banned now. Each that is not disposable must be passed to Site.Exclude. Trial is as in gatewayapi.Ban.
	Bans  []Exit
	Trial bool
	// Retest are exits that were set aside, and must be passed to Site.Retest or else banned.
	Retest []Exit
	// Drop says that the disposable exit should be given up although it is not refused.
	Drop bool
	// Lift says that the banned exit works again, and Opened that some exit has become usable.
	Lift, Opened bool
	// Limit is what the site has been shown to accept, unless it is nil.
	Limit *Limit
	// Next is what a Diagnosis needs next.
	Next Step
}

// Site is what is known about the exits of one namespace for one site. A nil *Site knows nothing, and supports Standing and Begin.
type Site struct {
	entry
	exits  map[string]*exitState
	groups map[string]*groupState
	// held has the exits that have been paused and have not worked since, by ID.
	held map[string]*exitState
	// guardsStatic says that even a static response shows that an exit works.
	guardsStatic bool
	controls     controlBook
	history      history
	signs        signMemory
	notes        notes
	// doubted has requests with a body that were refused through an exit which has worked since. The body may be forbidden, so their further
	// tries are no evidence.
	doubted urlSet
}

type exitState struct {
	seen time.Time
	// served says that the exit has got a normal response since its last ban, and worked that one was not static.
	served, worked bool
	// reaching counts the normal responses since it last found the site unreachable.
	reaching tally
	streak   streak
	// diagnosis is the one that is under way, or nil.
	diagnosis *Diagnosis
	// excluded is when the exit may be used again after a refusal.
	excluded time.Time
	pause    pause
	accepted tally
	// role is that of the try that the exit has under way in a blocked group, and triedAt when it last had one.
	role    role
	triedAt time.Time
}

// streak is about the tries of an exit that have not been normal since its last normal one.
type streak struct {
	// count includes controls, which are the gateway's own requests.
	count, controls int
	// since is when the first ended, and last when the last did, with sign.
	since, last time.Time
	sign        site.Sign
	// earlier is the last sign before that with another outcome, or zero.
	earlier site.Sign
	urls    urlSet
	// posted says that some of those requests had a body.
	posted bool
	// before is what the site had accepted until then.
	before Limit
	// ended, unless it is nil, is set by the next normal response.
	ended *time.Time
}

// urlSet has the hashes of the first few different requests.
type urlSet []uint64

var urlSeed = maphash.MakeSeed()

func (r *Rejection) hash() uint64 { return maphash.String(urlSeed, r.URL) + r.Body }

func (set *urlSet) add(r *Rejection) {
	if hash := r.hash(); len(*set) < proofWithoutControl && !slices.Contains(*set, hash) {
		*set = append(*set, hash)
	}
}

func (s *Site) exit(id string, now time.Time) *exitState {
	x := s.exits[id]
	if x == nil {
		x = &exitState{}
		s.exits[id] = x
	}
	x.seen = now
	return x
}

func (x *exitState) suspected() bool { return x.diagnosis != nil && x.diagnosis.stage == confirming }

// works reports whether the last try through x, which can be nil, was normal.
func (x *exitState) works(now time.Time) bool {
	return x != nil && x.served && x.streak.count == 0 && !x.excluded.After(now)
}

var unknownExit exitState

// Standing says whether e may take a request now. For Paused and Blocked, it also says when that is expected to change.
func (s *Site) Standing(e Exit, now time.Time) (Standing, time.Time) {
	if s == nil {
		return Open, now
	}
	standing, until := s.ownStanding(e, now)
	if standing == Open && s.groups[e.Group].awaitsVerdict() {
		return Suspected, now
	}
	return standing, until
}

func (s *Site) ownStanding(e Exit, now time.Time) (Standing, time.Time) {
	x := s.exits[e.ID]
	if x == nil {
		x = &unknownExit
	}
	g := s.groups[e.Group]
	blocked := g != nil && s.checkBlocked(g, e, now)
	resume := x.pause.end()
	if g != nil {
		resume = policy.Later(resume, g.pause.end())
	}
	switch {
	case blocked && g.roleFor(e, x, now) == noRole:
		return Blocked, policy.Later(g.nextTrial, now)
	case x.suspected():
		return Suspected, now
	case x.excluded.After(now), x.diagnosis != nil && !x.served:
		return Excluded, now
	case x.diagnosis != nil, resume.After(now):
		return Paused, policy.Later(resume, now)
	}
	return Open, now
}

// Response is a normal one.
type Response struct {
	// Static is as in site.Static.
	Static bool
	// Sent is when its request was.
	Sent time.Time
}

// Normal records a normal response through e.
func (s *Site) Normal(e Exit, r Response, now time.Time) (o Outcome) {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	if aside, is := g.aside[e.ID]; is && !aside.proven { // a limit on connections can reject a request before the first one has succeeded
		x.excluded = time.Time{}
		o.Opened = true
	}
	if x.excluded.After(now) { // the request was sent before the refusal
		return o
	}
	x.served = true
	x.worked = x.worked || !r.Static
	x.accepted.add(now)
	s.noteNormal(r, now)
	if n := s.notes[gatewayapi.RejectsClient]; n != nil && n.sign == site.OnlyHTTP2 { // the client has followed the advice
		delete(s.notes, gatewayapi.RejectsClient)
	}
	x.reaching.add(now)
	if x.reaching.count >= proofWithoutControl && now.Sub(x.reaching.since) >= lastingAfter {
		s.history.steady = r.Sent
	}
	if !r.Sent.Before(x.streak.since) && !x.pause.until.After(now) && x.diagnosis == nil {
		s.release(e, x, &o, now)
	}
	if g.blocked() {
		s.unblock(g)
		o.Opened = true
	}
	if g.holds > 0 && !r.Sent.Before(g.heldAt) {
		g.holds = 0
		g.pause = pause{}
		o.Opened = true
	}
	g.streak = 0
	g.frontPageRefused = false
	delete(g.aside, e.ID)
	if r.Static && !s.guardsStatic {
		return o
	}
	g.worked = true
	for _, aside := range g.aside {
		if aside.proven || aside.Disposable {
			o.Bans = append(o.Bans, aside.Exit)
		} else {
			o.Retest = append(o.Retest, aside.Exit)
		}
	}
	g.aside = nil
	return o
}

// Refuse records that the site refuses e for long.
func (s *Site) Refuse(e Exit, now time.Time) Outcome { return s.refuse(e, true, now) }

// refuse bans e or sets it aside. proven says that waiting is known not to help.
func (s *Site) refuse(e Exit, proven bool, now time.Time) Outcome {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	refused := Outcome{Verdict: Refused}
	kept := exitState{seen: now, excluded: x.excluded, triedAt: x.triedAt}
	switch {
	case g.blocked():
		if g.fail(x, now) && x.streak.sign.Outcome != site.Unreachable {
			refused.Bans = []Exit{e}
		}
	case s.hasWorked(x):
		g.worked = true
		refused.Bans = []Exit{e}
	default:
		x.excluded = now.Add(asideTime)
		g.setAside(e, proven)
		s.checkBlocked(g, e, now)
		kept.excluded = x.excluded
		kept.streak = streak{since: x.streak.since, last: x.streak.last, sign: x.streak.sign}
	}
	if len(refused.Bans) > 0 && proven {
		s.note(conclusionOfBan(x.streak.sign), x.streak.sign, now)
	}
	*x = kept
	delete(s.held, e.ID)
	return refused
}

func (s *Site) hasWorked(x *exitState) bool { return x.worked || x.served && s.guardsStatic }

// Exclude keeps the exit with that ID out of use until then. The gateway does that from a ban until the operator's cooldown has arrived.
func (s *Site) Exclude(id string, until, now time.Time) { s.exit(id, now).excluded = until }

// Shorten ends an exclusion by then, and starts none.
func (s *Site) Shorten(id string, until time.Time) {
	if x := s.exits[id]; x != nil && x.excluded.After(until) {
		x.excluded = until
	}
}

// Forget drops the evidence about an exit that will not be used again. s can be nil.
func (s *Site) Forget(id string) {
	if s != nil {
		delete(s.exits, id)
		delete(s.held, id)
	}
}

// Forgive forgets what is held against the exits with those IDs, and unblocks the groups with those names.
func (s *Site) Forgive(exits, groups map[string]bool) {
	if len(exits) == 0 {
		return
	}
	s.signs = nil
	for id, x := range s.exits {
		if exits[id] && !x.suspected() {
			*x = exitState{seen: x.seen, served: x.served, worked: x.worked}
			delete(s.held, id)
		}
	}
	for name, g := range s.groups {
		if groups[name] {
			s.unblock(g)
		}
	}
}
