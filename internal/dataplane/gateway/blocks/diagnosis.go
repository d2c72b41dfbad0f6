package blocks

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// proof is how many rejections in a row, a control among them, show that the exit is the cause. With two, a site that sends one
	// random 403 in a hundred would pause an exit every 10,000 pages.
	proof = 3
	// proofWithoutControl is how many different refused URLs in a row show the same. proofBehindCache is that number if the control is
	// refused too, but only when it cannot come from a cache.
	proofWithoutControl, proofBehindCache = 10, 3
	// quiet is for how long an exit sends nothing before a URL that looks forbidden is fetched again.
	quiet = time.Second
)

// Rejection is a try that was refused, has failed or has found the site unreachable.
type Rejection struct {
	Sign site.Sign
	URL  string
	// Body is 0 for a request without one. Otherwise it differs between requests, and is equal for the tries of one.
	Body uint64
	// Control is what a control request could fetch.
	Control Control
	// Repeatable says that URL may be fetched as a control.
	Repeatable bool
	// MayGuess says that the request has further tries, so that the verdict may come without a control request. MayPresume says that it
	// has not been taken for a limit too often.
	MayGuess, MayPresume bool
}

// Diagnosis finds out why a site rejects the requests through one exit. Each of its findings must be passed to Site.Weigh, until that asks
// for nothing more.
type Diagnosis struct {
	stage   stage
	control Control
	// asFetched says that the control is sent without a random parameter.
	asFetched bool
	// rejected counts the control requests that the site has rejected.
	rejected int
	// url is the rejected one, if it may be fetched again. doubted is the outcome that stands unless it then works.
	url     string
	doubted *Outcome
	// posted says that a request with a body was rejected through an exit that has worked, and that no page of the site is known.
	// mayBeForbidden says that it is among Site.doubted.
	posted, mayBeForbidden bool
	// elsewhere says that a URL which was rejected has since succeeded through another exit.
	elsewhere bool
	// sign, since and level are kept when the streak of the exit has ended.
	sign  site.Sign
	since time.Time
	level int
}

type stage uint8

const (
	// confirming asks whether the exit is the cause, testing whether that lasts, and banned whether the ban has ended.
	confirming stage = iota
	testing
	banned
)

// Step is what a Diagnosis needs next.
type Step struct {
	Kind StepKind
	// AsFetched says that the control must be sent without a random parameter.
	AsFetched bool
	// Elsewhere asks to send the control through another exit first, and to pass a normal response to Site.Normal.
	Elsewhere bool
	// At is when a TestAfterBan is due, or a SendControl that is not sent at once.
	At time.Time
	// Path is set if it replaces that of the control.
	Path string
}

// StepKind is the kind of a Step.
type StepKind uint8

// The kinds.
const (
	Stop StepKind = iota
	// SendControl sends a control request at once.
	SendControl
	// Test sends one when Site.Due says so. TestIfWanted and TestAfterBan do that only while requests wait, and Site.Abandon follows otherwise.
	Test
	TestIfWanted
	TestAfterBan
)

func (d *Diagnosis) step(kind StepKind) Step { return Step{Kind: kind, AsFetched: d.asFetched} }

// Finding is the result of a control request.
type Finding struct {
	site.Summary
	// Sent is zero if the request has not got as far as the site, or the proxy has failed.
	Sent time.Time
}

// Normal reports whether f shows that the exit works.
func (f *Finding) Normal() bool {
	return !f.Sent.IsZero() && f.Outcome == site.Normal && f.Grade != site.Erred
}

// reject adds to the streak of x.
func (s *Site) reject(x *exitState, sign site.Sign, now time.Time) {
	k := &x.streak
	if k.count == 0 {
		*k = streak{since: now, before: x.accepted.take(now), ended: new(time.Time)}
		k.before.reopened = k.ended
	}
	if k.count > 0 && k.sign.Outcome != sign.Outcome { // a limit can end in a ban, which must last by itself
		k.since = now
		k.earlier = k.sign
	}
	if sign.Outcome == site.Unreachable {
		x.reaching = tally{}
	}
	k.count++
	k.last = now
	k.sign = sign
	if t := &s.history.trouble; t.since.IsZero() {
		t.since = now
	}
}

// Suspect records r. If the verdict is Undecided, it is that of the exit's Diagnosis. That is returned if it is new.
func (s *Site) Suspect(e Exit, r Rejection, now time.Time) (Outcome, *Diagnosis) {
	x, g := s.exit(e.ID, now), s.group(e.Group, now)
	switch standing, _ := s.ownStanding(e, now); { // most of these were sent before the exit's standing changed
	case x.suspected():
	case standing == Excluded, g.blocked() && x.role == noRole:
		return Outcome{Verdict: Refused}, nil
	case x.diagnosis != nil, x.pause.until.After(now), x.pause.shared.After(now):
		x.streak.last = now
		return Outcome{Verdict: Held}, nil
	}
	s.reject(x, r.Sign, now)
	doubted := r.Body != 0 && slices.Contains(s.doubted, r.hash())
	if r.Sign.Outcome == site.Refused && !doubted {
		g.streak++
		x.streak.posted = x.streak.posted || r.Body != 0
		x.streak.urls.add(&r)
		s.history.trouble.urls.add(&r)
	}
	fresh := x.pause.level == 0 && !g.blocked()
	switch {
	case x.suspected():
		return Outcome{Verdict: Undecided}, nil
	case fresh && r.MayPresume && s.LimitsWith(r.Sign, now):
		s.pauseExit(e.ID, x, pauses[0], now)
		return Outcome{Verdict: Presumed}, nil
	case fresh && r.MayGuess && x.streak.count == 1 && r.Sign.Outcome != site.Refused && r.Sign != site.Timeout:
		return s.occasional(r.Sign, now), nil // the next request through the exit is as good as a control
	}
	d := &Diagnosis{control: r.Control, asFetched: r.Control.Source == Stated}
	d.posted = r.Body != 0 && r.Control.Source == FrontPage && s.hasWorked(x)
	d.mayBeForbidden = doubted
	if r.Repeatable {
		d.url = r.URL
	}
	if r.Control.Source == FrontPage && (x.role != noRole || g.frontPageRefused && !x.served) {
		d.control = Control{}
	}
	if d.control.Source == None {
		return s.inconclusive(e, d, now), nil
	}
	x.diagnosis = d
	return Outcome{Verdict: Undecided, Next: d.step(SendControl)}, d
}

func (s *Site) occasional(sign site.Sign, now time.Time) Outcome {
	if sign.Outcome != site.Refused {
		s.note(gatewayapi.Errs, sign, now)
	}
	return Outcome{Verdict: Occasional}
}

// Reopen suspects e again, because a request that it had no control for has succeeded through another exit. That request is the control
// now, unless its source is None. Nothing follows if the question has been settled since.
func (s *Site) Reopen(e Exit, control Control, now time.Time) (Outcome, *Diagnosis) {
	x, d := s.exit(e.ID, now), &Diagnosis{control: control, asFetched: true, elsewhere: true}
	d.posted = x.streak.posted && s.hasWorked(x)
	switch standing, _ := s.ownStanding(e, now); {
	case standing != Open || x.streak.count == 0:
		return Outcome{Verdict: Unknown}, nil
	case x.streak.count >= proof && (control.Source == None || !s.hasWorked(x)): // a control could add nothing
		return s.hold(e, d, now), nil
	case control.Source == None:
		return Outcome{Verdict: Unknown}, nil
	}
	x.diagnosis = d
	if g := s.groups[e.Group]; g.unpromising() {
		g.reopened = append(g.reopened, x)
	}
	return Outcome{Verdict: Undecided, Next: d.step(SendControl)}, d
}

// Silent records that a request through e, sent at that time, has got no response so far, and a control request on a new connection none
// either. It returns the Diagnosis if that is new.
func (s *Site) Silent(e Exit, control Control, sent, now time.Time) (Outcome, *Diagnosis) {
	x := s.exit(e.ID, now)
	if standing, _ := s.ownStanding(e, now); standing != Open {
		return Outcome{}, nil
	}
	s.reject(x, site.Timeout, now)
	if sent.Before(x.streak.since) {
		x.streak.since = sent
	}
	d := &Diagnosis{control: control, asFetched: true}
	return s.hold(e, d, now), d
}

// Weigh takes the finding of a control request through e for d.
func (s *Site) Weigh(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	switch {
	case d.stage == banned:
		return s.weighAfterBan(e, d, f, now)
	case x.diagnosis != d:
		return Outcome{Verdict: Unknown}
	}
	x.diagnosis = nil
	switch {
	case x.pause.shared.After(now) && !f.Normal():
		return Outcome{Verdict: Held}
	case f.Outcome == site.Limited:
		s.Limit(e, f.Summary, now)
		return Outcome{Verdict: Held}
	case d.stage == testing:
		return s.weighTest(e, d, f, now)
	case d.doubted != nil:
		return s.weighRepetition(e, d, f, now)
	}
	sign, busy := x.streak.sign, now.Sub(x.accepted.latest) < 2*quiet+s.history.slowest
	o := s.weighControl(e, d, f, now)
	if o.Verdict != Forbidden {
		return o
	}
	x.accepted.latest = now
	if !busy || d.url == "" || now.Sub(s.signs.of(sign).forbids) < limitMemory {
		s.note(gatewayapi.Forbids, sign, now)
		return o
	}
	// A limit that is shorter than a round trip has ended before any control arrives. The URL would then work after a quiet moment.
	d.sign = sign
	d.doubted = &Outcome{Verdict: o.Verdict, Unproven: o.Unproven}
	x.diagnosis = d
	o.Verdict = Undecided
	o.Next = Step{Kind: SendControl, AsFetched: true, At: now.Add(quiet), Path: d.url}
	return o
}

// weighRepetition takes the response to a URL that had looked forbidden.
func (s *Site) weighRepetition(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	if !f.Normal() || f.Grade != site.Served {
		s.signs.open(d.sign).forbids = now
		s.note(gatewayapi.Forbids, d.sign, now)
		return *d.doubted
	}
	s.signs.open(d.sign).chance = now
	o := s.Normal(e, Response{Static: f.Static, Sent: f.Sent}, now)
	o.Verdict = Occasional
	o.Limit = cmp.Or(o.Limit, s.countRejections(d.sign, 1, now))
	return o
}

func (s *Site) weighControl(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	refusal := x.streak.sign.Outcome == site.Refused
	switch {
	case f.Normal() && refusal && f.Static && d.rejected == 0: // many sites serve that to banned addresses too
		return s.inconclusive(e, d, now)
	case f.Normal() && refusal && d.posted && d.rejected == 0: // many sites limit their API alone
		return s.inconclusive(e, d, now)
	case f.Normal() && d.elsewhere: // the other exit has just put it into any cache, so only the next request can clear this one
		return Outcome{Verdict: Unknown}
	case f.Normal() && refusal && d.asFetched && d.control.Source == Fetched:
		return s.weighAmbiguous(e, d, now)
	case f.Normal() && refusal && d.control.Source == FrontPage && d.rejected == 0: // sites also ban from single sections, so the exit has not worked yet
		x.streak.urls = nil
		return Outcome{Verdict: Forbidden, Unproven: true}
	case f.Normal():
		return s.clear(e, d, f, now)
	case f.Sent.IsZero(), f.Outcome == site.Normal, f.Outcome == site.Unwelcome, refusal && f.Outcome != site.Refused:
		return s.inconclusive(e, d, now)
	case f.Outcome == site.Refused && d.control.Source == FrontPage && !d.control.Works: // some sites refuse that to everybody
		s.group(e.Group, now).frontPageRefused = true
		s.reject(x, f.Sign, now)
		return s.inconclusive(e, d, now)
	}
	s.reject(x, f.Sign, now)
	x.streak.controls++
	d.rejected++
	s.guardsStatic = s.guardsStatic || d.control.Static && f.Outcome == site.Refused
	// Until a control has worked with a random parameter, the site may reject only that.
	unverified := d.control.Source == Fetched && !d.asFetched && f.Outcome != site.Unreachable
	enough := x.streak.count >= proof || f.Sign == site.Timeout || x.role != noRole || s.group(e.Group, now).blocked()
	if enough && !unverified {
		return s.hold(e, d, now)
	}
	d.asFetched = d.asFetched || unverified
	x.diagnosis = d
	return Outcome{Verdict: Undecided, Next: d.step(SendControl)}
}

// weighAmbiguous follows a control that was refused with a random parameter, and normal without. Either a cache hides a ban, or the site
// rejects the parameter, as it does for a signed URL. A limit may also have ended in between.
func (s *Site) weighAmbiguous(e Exit, d *Diagnosis, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	urls := max(len(x.streak.urls), len(s.history.trouble.urls))
	known := now.Sub(s.signs.of(x.streak.sign).ban) < memory
	switch {
	case hasQuery(d.control.Path):
		return Outcome{Verdict: Unknown, Unproven: true}
	case urls < proofBehindCache && !known: // other requests can settle it while this one pauses
		return Outcome{Verdict: Occasional, Unproven: true}
	}
	d.asFetched = false
	return s.hold(e, d, now)
}

// clear follows a normal control.
func (s *Site) clear(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	sign := x.streak.sign
	o := s.Normal(e, Response{Static: f.Static, Sent: f.Sent}, now)
	if d.rejected > 0 && o.Limit == nil {
		o.Limit = s.countRejections(sign, d.rejected, now)
	}
	switch {
	case sign.Outcome != site.Refused:
		o.Verdict = s.occasional(sign, now).Verdict
	case d.rejected > 0 || now.Sub(s.signs.of(sign).chance) < chanceMemory || s.LimitsWith(sign, now):
		o.Verdict = Occasional
	default:
		o.Verdict = Forbidden
	}
	return o
}

// inconclusive follows a rejection that no control can explain.
func (s *Site) inconclusive(e Exit, d *Diagnosis, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	switch {
	case x.streak.sign.Outcome != site.Refused:
		return s.occasional(x.streak.sign, now)
	case d.posted:
		return s.weighPosts(e, d, now)
	case len(x.streak.urls) < proofWithoutControl && x.role == noRole:
		return Outcome{Verdict: Unknown, Unproven: true}
	}
	if d.control.Static {
		d.control = Control{}
	}
	return s.hold(e, d, now)
}
