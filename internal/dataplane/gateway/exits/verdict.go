package exits

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxSearched bounds the open tries that are searched for tries which overlap with a rejected try.
const maxSearched = 1024

// suspicion finds out what the rejection of one try means for its exit.
type suspicion struct {
	t *Try
	// rejection is the record of the rejected try, which holds the verdict. It is set once the try
	// has ended.
	rejection *blocks.RejectedTry
	// began is when the rejection was recorded.
	began time.Time
	// rotation is the test of whether the proxy rotates its address, for which the rejected
	// connection is kept. It is nil if there is no reason for such a test.
	rotation *judgement.RotationCheck
	// overlapping has the tries that shared the exit when the site refused this try, if the site
	// had not yet served the exit's group. The verdict waits for those tries, because a site that
	// limits connections sends its refusals sooner than its pages.
	overlapping []*Try
	// tracedRule is the last rule of rules.WhileWaiting that has been written to the trace.
	tracedRule string
}

// newRotationCheck returns a test of whether the proxy of t rotates its address. It returns nil
// unless the kind of rejection that t has got (sign) is a reason for such a test.
func newRotationCheck(t *Try, sign site.Sign, now time.Time) *judgement.RotationCheck {
	if t.exit.Proxy.Rotation() != nil || !t.IsListed() {
		return nil
	}
	return t.m.evidence.NewRotationCheck(&t.subject, sign, t.m.view.Describe(t.exit).GroupSize, now)
}

// judge records the site's rejection of the try, and carries out the effects. It returns the checks
// of other exits that the rejection starts. The rejected try is still registered as open.
func (s *suspicion) judge(rejection blocks.Rejection, now time.Time) []*Check {
	confirmEarlierLimit(s.t)
	judged, effects := s.record(rejection, now)
	s.rejection = judged

	// The try has reached the site, which may also have caused the earlier failures.
	r := s.t.request()
	r.rejections = append(slices.Clip(r.rejections), judged)
	r.suspects = nil
	if rejection.Sign.Outcome == site.Unreachable {
		r.setbacks = nil
	}
	return s.t.m.carryOut(s.t, effects, now)
}

// record fills in the remaining fields of the rejection, and passes it to the record of the try's
// site, of its section of the site, or of its hosting platform.
func (s *suspicion) record(rejection blocks.Rejection, now time.Time) (*blocks.RejectedTry, judgement.Effects) {
	m, t, req := s.t.m, s.t, s.t.request()
	if !m.view.SiteOf(t.spec.Namespace, t.subject.Host).Learns() {
		return s.recordWithoutLearning(rejection, now)
	}
	if t.corroborated != nil && !t.isOutdated() {
		rejection.Request = t.described()
		return m.evidence.RecordOnPlatform(&t.subject, rejection, t.corroborated, now)
	}

	rejection.Sign = t.subject.Crawled.Platform().Interpret(rejection.Sign)
	s.rotation = newRotationCheck(t, rejection.Sign, now)
	if s.rotation.MayTest() { // the rotation test begins with a control request
		rejection.Guesses = 0
	}

	m.recordClass(t, &site.Summary{Sign: rejection.Sign, RetryAfter: rejection.RetryAfter}, now)
	if scope := t.subject.Scope; scope.Separate != nil { // the section's limit explains earlier rejections
		req.rejections = slices.DeleteFunc(slices.Clone(req.rejections), func(r *blocks.RejectedTry) bool {
			return r.Origin.Site != scope.Key
		})
	}

	rejection.Request = t.described()
	if mayRefuseOldCookies(t, rejection.Sign) && !t.known().LimitsWith(rejection.Sign, now) {
		rejection.OldCookies = true
		rejection.Login = 0 // the refusal is no evidence of a limit on the login
	}

	isRefusedAsNewGroup := rejection.Sign.Outcome == site.Refused && !m.evidence.Assess(&t.subject).Group.HasWorked
	if isRefusedAsNewGroup {
		s.overlapping = overlapping(t)
	}
	if t.exit.Vendor != nil {
		s.recordForID(rejection, now)
	}

	dismissed := rules.Intake.Decide(rules.Arrival{
		ExitIsGone:           wasBannedMeanwhile(t, now) || t.isOutdated(),
		ForbiddenInLowerTier: t.forbiddenBelow,
		RefusedAsNewGroup:    isRefusedAsNewGroup,
	})
	if dismissed.Matched() {
		return s.dismiss(rejection, dismissed), judgement.Effects{}
	}
	return m.evidence.RecordRejection(&t.subject, rejection, now)
}

// dismiss gives a rejection its verdict at once, without control requests. dismissed is the
// decision of the rules in rules.Intake, which recognize such rejections.
func (s *suspicion) dismiss(rejection blocks.Rejection, dismissed rules.Decision[rules.Dismissal]) *blocks.RejectedTry {
	m := s.t.m
	if dismissed.Then.DropsID {
		m.inventory.Vendor.GiveUp(s.t.exit.Vendor)
	}

	diagnosis := blocks.Diagnosis{Ruling: dismissed.Then.Ruling, Rule: dismissed.Rule}
	m.o.Trace.Rule(dismissed.Rule, rejection.Subject())
	m.o.Trace.Verdict(diagnosis, rejection.Subject())
	return blocks.Settled(rejection, diagnosis)
}

// recordWithoutLearning records a rejection at a site whose Site resource has turned learning off. The
// rejection adds no evidence about the site's sections, its hosting platform or the proxy's rotation. A
// vendor's exit ID is replaced unless the request must keep it, because a new ID costs no time.
func (s *suspicion) recordWithoutLearning(
	rejection blocks.Rejection, now time.Time,
) (*blocks.RejectedTry, judgement.Effects) {
	t := s.t
	rejection.Request = t.described()
	rejection.Origin.NoLearning = true // the Site may have changed during the try
	if !t.request().keepsExit() {
		t.m.inventory.Vendor.Renew(t.exit.Vendor, now)
	}
	return t.m.evidence.RecordRejection(&t.subject, rejection, now)
}

// overlapping returns the open inspected tries with the exit and the host of t, including t. It
// returns nil if the proxy has no other try.
func overlapping(t *Try) []*Try {
	if t.exit.Proxy.Load() <= 1 || len(t.m.tries) > maxSearched {
		return nil
	}
	return slices.DeleteFunc(t.m.tries.snapshot(), func(other *Try) bool {
		return other.exit != t.exit || other.subject.Host != t.subject.Host || other.purpose != forInspection
	})
}

func (s *suspicion) recordForID(rejection blocks.Rejection, now time.Time) {
	t, r := s.t, s.t.request()
	renewal, effects := t.m.evidence.Performance.RejectedID(&t.subject, judgement.IDRejection{
		Rejection: rejection, Escaped: r.escapes, KeepsExit: r.keepsExit(), Load: t.exit.Proxy.Load(),
	}, now)
	r.escapes = renewal.Escapes
	if renewal.RejectedNew {
		r.rejectedNew = t.exit.Proxy
	}
	t.m.carryOut(t, effects, now)
}

func wasBannedMeanwhile(t *Try, now time.Time) bool {
	isGivenUp := t.exit.Vendor != nil && !t.exit.Vendor.IsUsable()
	return isGivenUp || t.m.view.CooldownOf(t.exit.Proxy, t.subject.Host, now).Banned
}

// Explanation says what the rejection of a suspected try has turned out to mean.
type Explanation struct {
	blocks.Diagnosis
	Basis rules.Basis
	// LacksControl says that requests like this one, such as POSTs, cannot be repeated as control
	// requests to test an exit. A crawl of them must therefore be judged by its own rejections
	// (blocks.Request.LacksControl).
	LacksControl bool
	// MayRotate says that the proxy is the only entry of its proxy list, and that its next
	// connection may have another address.
	MayRotate bool
}

// AwaitVerdict blocks until it is clear what has caused the rejection of t. It may be called only
// for a suspected try, and only after End. The verdict is blocks.Undecided if the deadline passes,
// ctx ends or the client leaves first.
func (t *Try) AwaitVerdict(ctx context.Context, deadline time.Time) (Explanation, Assessment) {
	for waits := true; ; {
		found, assessment, changed := t.suspicion.readVerdict(waits)
		if changed == nil {
			return found, assessment
		}
		waits = timing.Wait(ctx, t.m.o.Clock, changed, deadline) && t.search.keepsWaiting()
	}
}

// readVerdict returns the explanation of the rejection and an assessment of the try. If there is no
// verdict yet and the request can wait, it returns only a channel, which is closed when there may
// be a verdict.
func (s *suspicion) readVerdict(waits bool) (Explanation, Assessment, <-chan struct{}) {
	m, t, rejection := s.t.m, s.t, s.rejection
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()

	found := Explanation{Diagnosis: rejection.Diagnosis}
	shortcut := rules.WhileWaiting.Decide(s.waitView(waits, now))
	if shortcut.Matched() {
		found.Diagnosis = blocks.Diagnosis{Verdict: shortcut.Then.Verdict, Rule: shortcut.Rule}
		found.Basis = shortcut.Then.Basis
	}
	if shortcut.Rule != s.tracedRule { // a waiting request is woken many times
		s.tracedRule = shortcut.Rule
		m.o.Trace.Rule(shortcut.Rule, rejection.Subject())
	}
	if waits && found.Verdict == blocks.Undecided {
		return Explanation{}, Assessment{}, m.waiting.changed
	}

	if shortcut.Matched() {
		m.o.Trace.Verdict(found.Diagnosis, rejection.Subject())
	}
	found.LacksControl = rejection.LacksControl()
	found.MayRotate = s.rotation.IsOnlyEntry()
	return found, assess(t, now), nil
}

// waitView returns the input for rules.WhileWaiting, the rules that can end a request's wait for
// the verdict on its rejection early. waits says that the request can still wait.
func (s *suspicion) waitView(waits bool, now time.Time) rules.Wait {
	if !waits {
		return rules.Wait{IsOver: true}
	}

	m, t, verdict := s.t.m, s.t, s.rejection.Verdict
	mayAwaitPages := now.Before(timing.Earliest(t.request().Page.Deadline, t.sent.Add(m.o.Patience)))
	onlyOtherExitsCanTell := verdict == blocks.Unknown && s.rejection.LacksControl()
	return rules.Wait{
		ExitWasReplaced:     t.isOutdated(),
		RefusedBesideOthers: s.overlapping != nil,
		GroupHasWorked:      m.evidence.Assess(&t.subject).Group.HasWorked,
		OthersAreUnderWay:   mayAwaitPages && slices.ContainsFunc(s.overlapping, (*Try).isOpen),
		EarlierExitWasCause: onlyOtherExitsCanTell && t.candidates(now).passedExitIsAtFault(),
		OtherExitIsFree:     verdict == blocks.Undecided && isBetterOffElsewhere(t, now),
	}
}

// GiveBack records that the request ends without a page. last is the request's last try.
func (s *Search) GiveBack(last *Try) {
	clientLeft := s.request.Peer.Left()
	c := s.lock()
	defer s.unlock()

	// A rejection that other hosts of the hosting platform have corroborated needs no further evidence.
	open := slices.DeleteFunc(slices.Clone(s.request.rejections), func(r *blocks.RejectedTry) bool { return r.Corroborated })
	if len(open) > 0 {
		s.m.record(last, blocks.GaveUp{Rejections: open, ClientLeft: clientLeft}, c.now)
	}
}
