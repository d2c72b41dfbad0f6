package blocks

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// proof is how many blocked responses in a row, a control among them, show that an exit is refused. With two, a site that sends one
	// random 403 in a hundred would cost an exit every 10,000 pages.
	proof = 3
	// proofWithoutControl is how many different blocked URLs in a row show the same.
	proofWithoutControl = 10
	// asideTime is how long an exit that was set aside is left alone while its group is not blocked.
	asideTime = time.Minute
)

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
}

// Standing says whether an exit may take a request for a site.
type Standing uint8

// The standings.
const (
	Open Standing = iota
	// Suspected lasts while a control request is under way, and Paused after a rate limit.
	Suspected
	Paused
	// Excluded is for an exit that is set aside, or whose ban the operator has not confirmed yet.
	Excluded
	// Blocked is for the members of a blocked group.
	Blocked
)

// Verdict is what a blocked response has turned out to mean.
type Verdict uint8

// The verdicts.
const (
	// Undecided asks for a control request, whose finding must be passed to Site.Weigh.
	Undecided Verdict = iota
	// Refused means that the site refuses the exit.
	Refused
	// Forbidden means that the site refuses the URL.
	Forbidden
	// Unknown means that there is no control that could tell.
	Unknown
)

// Finding is the result of a control request.
type Finding uint8

// The findings.
const (
	// Inconclusive is for a failure, a rate limit, a server error and a normal response that is static.
	Inconclusive Finding = iota
	ControlNormal
	ControlBlocked
	// StaticControlBlocked is for a blocked control whose response had been static. The site therefore blocks those too.
	StaticControlBlocked
)

// Outcome is a verdict, and the exits that must be banned now. Each of them that is not disposable must be passed to Site.Exclude.
type Outcome struct {
	Verdict Verdict
	Bans    []Exit
}

// Site is what is known about the exits of one namespace for one site. A nil *Site knows nothing, and supports Standing and Begin.
type Site struct {
	entry
	exits  map[string]*exitState
	groups map[string]*groupState
	// guardsStatic says that even a static response shows that an exit works.
	guardsStatic bool
	controls     controlBook
}

type exitState struct {
	seen time.Time
	// served says that the exit has got a normal response since its last ban, and worked that one was not static.
	served, worked bool
	// streak counts its blocked responses in a row, and urls has the hashes of their different URLs.
	streak    int
	urls      []uint64
	suspected bool
	// excluded is when the exit may be used again after a refusal.
	excluded time.Time
	tolerance
	// role is that of the try that the exit has under way in a blocked group, and triedAt when it last had one.
	role    role
	triedAt time.Time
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
	switch {
	case blocked && g.roleFor(e, x, now) == noRole:
		return Blocked, policy.Later(g.nextTrial, now)
	case x.suspected:
		return Suspected, now
	case x.excluded.After(now):
		return Excluded, now
	case x.paused.After(now):
		return Paused, x.paused
	}
	return Open, now
}

// Normal records a normal response through e, and returns the exits that must be banned because of it. static is as in site.Static.
func (s *Site) Normal(e Exit, static bool, now time.Time) (bans []Exit) {
	x := s.exit(e.ID, now)
	if x.excluded.After(now) { // the request was sent before the refusal
		return nil
	}
	x.served = true
	x.worked = x.worked || !static
	x.accept(now)
	if !x.suspected {
		x.streak = 0
		x.urls = nil
	}
	g := s.group(e.Group, now)
	if g.blocked() {
		s.unblock(g)
	}
	g.streak = 0
	delete(g.aside, e.ID)
	if static && !s.guardsStatic {
		return nil
	}
	g.worked = true
	for _, aside := range g.aside {
		bans = append(bans, aside)
	}
	g.aside = nil
	return bans
}

var urlSeed = maphash.MakeSeed()

// Suspect records a blocked response through e. control says that a control request could be sent. While one is under way, the verdict
// is Undecided for further responses too, and they share it.
func (s *Site) Suspect(e Exit, url string, control bool, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	g := s.group(e.Group, now)
	if !x.suspected && (x.excluded.After(now) || g.blocked() && x.role == noRole) { // the request was sent before
		return Outcome{Verdict: Refused}
	}
	x.streak++
	g.streak++
	if hash := maphash.String(urlSeed, url); len(x.urls) < proofWithoutControl && !slices.Contains(x.urls, hash) {
		x.urls = append(x.urls, hash)
	}
	if control || x.suspected {
		x.suspected = true
		return Outcome{Verdict: Undecided}
	}
	return s.Weigh(e, Inconclusive, now)
}

// Reopen suspects e again, because a request that it had no control for has succeeded through another exit. That request is the control
// now. Reopen reports false if the question has been settled since.
func (s *Site) Reopen(e Exit, now time.Time) bool {
	x := s.exit(e.ID, now)
	if standing, _ := s.ownStanding(e, now); standing != Open || x.streak == 0 {
		return false
	}
	x.suspected = true
	if g := s.groups[e.Group]; g.unpromising() {
		g.reopened = append(g.reopened, x)
	}
	return true
}

// Proven reports whether e has had so many blocked responses in a row that a control could add nothing.
func (s *Site) Proven(e Exit) bool {
	x := s.exits[e.ID]
	return x != nil && x.streak >= proof
}

// Weigh takes the finding of a control request through e. If the verdict is Undecided, another one must follow.
func (s *Site) Weigh(e Exit, f Finding, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	x.suspected = false
	switch f {
	case ControlNormal:
		return Outcome{Verdict: Forbidden, Bans: s.Normal(e, false, now)}
	case Inconclusive:
		if len(x.urls) < proofWithoutControl && x.role == noRole {
			return Outcome{Verdict: Unknown}
		}
	case ControlBlocked, StaticControlBlocked:
		x.streak++
		if x.streak < proof && x.role == noRole && !s.group(e.Group, now).blocked() {
			x.suspected = true
			return Outcome{Verdict: Undecided}
		}
		s.guardsStatic = s.guardsStatic || f == StaticControlBlocked
	}
	return s.Refuse(e, now)
}

// Refuse records that the site refuses e.
func (s *Site) Refuse(e Exit, now time.Time) Outcome {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	worked := x.worked || x.served && s.guardsStatic
	refused := Outcome{Verdict: Refused}
	switch {
	case g.blocked():
		if g.fail(x, now) {
			refused.Bans = []Exit{e}
		}
	case worked:
		g.worked = true
		refused.Bans = []Exit{e}
	default:
		x.excluded = now.Add(asideTime)
		g.setAside(e)
		s.checkBlocked(g, e, now)
	}
	*x = exitState{seen: now, excluded: x.excluded, triedAt: x.triedAt}
	return refused
}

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
	}
}

// Forgive forgets what is held against the exits with those IDs, and unblocks the groups with those names.
func (s *Site) Forgive(exits, groups map[string]bool) {
	if len(exits) == 0 {
		return
	}
	for id, x := range s.exits {
		if exits[id] {
			*x = exitState{seen: x.seen, served: x.served, worked: x.worked, suspected: x.suspected}
		}
	}
	for name, g := range s.groups {
		if groups[name] {
			s.unblock(g)
		}
	}
}
