package exits

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// Search finds the exits for one request. It is not safe for concurrent use, and must not be copied
// after Begin.
type Search struct {
	m       *Manager
	request request
	chooser chooser
	waiting waitState
	turns   turnState
	// reason is why the request has last waited for an exit, or has got none.
	reason Reason
	// usesAhead says that the request has had no try yet, and that its first try may use a connection
	// that was opened ahead.
	usesAhead bool
}

// Begin prepares s to find exits for the request that q describes.
func (s *Search) Begin(m *Manager, q Query) {
	r := request{Query: q}
	if q.Page.Address != "" {
		r.classes = scopes.Classes{
			Path:  scopes.ClassOf(q.Host, q.Page.Path),
			Owner: scopes.OwnerOf(q.Client.Principal, q.Page.Key),
		}
	}
	s.begin(m, &r)
	s.usesAhead = q.mayUseAhead()
}

func (s *Search) begin(m *Manager, r *request) {
	*s = Search{m: m, request: *r}
	s.chooser = chooser{candidates: m.candidatesFor(&s.request), search: s}
}

// candidates returns the exits that suit the request of t now. The caller must hold the mutex.
func (t *Try) candidates(now time.Time) *candidates { return t.search.chooser.at(now) }

// lock takes the Manager's mutex, and returns the request's chooser, which is valid until unlock.
func (s *Search) lock() *chooser {
	s.m.mu.Lock()
	s.chooser.at(s.m.o.Clock.Now())
	return &s.chooser
}

func (s *Search) unlock() { s.m.mu.Unlock() }

// Reason returns why the request has last waited for an exit, or has got none. It is empty if
// neither has happened.
func (s *Search) Reason() Reason { return s.reason }

// Acquire begins a try, which its caller must end. It blocks while it waits for an exit or for a
// turn at a paced site, but not once ctx has ended or the client has left. Later calls for the try
// read need again, so the caller may update it between them.
func (s *Search) Acquire(ctx context.Context, need *Need) (*Try, *Refusal) {
	s.chooser.prepare(need)
	for !s.waiting.dismissed {
		t, refusal := s.choose(ctx)
		if t != nil && heedsVendorLimits(t) {
			t, refusal = s.awaitVendor(ctx, t)
		}
		if t != nil && t.admission.loginLimited {
			t, refusal = s.awaitLogin(ctx, t)
		}
		if t != nil {
			t, refusal = s.pace(ctx, t)
		}

		switch {
		case refusal != nil:
			s.reason = refusal.Reason
			return nil, s.reconsider(refusal)
		case t != nil && (!t.admission.isTest || t.beginTest()):
			t.sent = s.m.o.Clock.Now()
			t.hasTurn = true
			// A pacing queue chooses the exit of each request, so none can be picked ahead.
			t.usesAhead = s.usesAhead && s.turns.queued.IsZero()
			s.usesAhead = false
			return t, nil
		case s.turns.hasLoginTurn: // the login's rate now lets the request go, so choose again
		case len(s.chooser.beside) > 0: // the caller asks again if it still needs a second try
			return nil, because(NothingFree)
		}
	}
	return nil, because(NothingFree)
}

// reconsider adds the advice WaitAfterAll to the refusal of a request that has not waited, if an
// exit that has rejected the request earlier may have caused that rejection.
func (s *Search) reconsider(refusal *Refusal) *Refusal {
	need := s.chooser.need
	if refusal.Advice != NoAdvice || need.Wait != NoWait || need.Tiers.Floor > 0 || need.LastResort {
		return refusal
	}

	c := s.lock()
	defer s.unlock()
	if c.passedExitMayBeAtFault() {
		refusal.Advice = WaitAfterAll
	}
	return refusal
}

// choose finds an exit and begins a try through it, without regard to the site's rate limits.
func (s *Search) choose(ctx context.Context) (*Try, *Refusal) {
	s.chooser.deadline = time.Time{}
	s.chooser.asked = false
	next := s.poll(ctx, s.decideLocked)
	if r := next.refusal; r == nil || r.Advice != NoAdvice || !waits[r.Reason].isShortage {
		return next.try, r
	}

	c := s.lock()
	defer s.unlock()
	return nil, cmp.Or(c.explainShortage(), next.refusal)
}

func (s *Search) decideLocked() choice {
	c := &s.chooser
	if c.deadline.IsZero() {
		c.deadline = c.waitsUntil()
	}
	s.countURLLocked()

	next := c.decide()
	s.enqueueLocked(&next)
	return next
}

// enqueueLocked puts the request into the waitQueue of the requests that wait for the same change,
// or takes it out of its queue if next, its next action, is not such a wait. The request sleeps if
// enough others in the queue are already looking for an exit.
func (s *Search) enqueueLocked(next *choice) {
	w, entry := &s.m.waiting, &s.waiting.entry
	if next.action != wait || next.changed != w.changed {
		w.queues.leave(entry)
		return
	}
	key, isCommon := s.chooser.waitKey(waits[next.refusal.Reason].cause)
	if !isCommon {
		w.queues.leave(entry)
		return
	}

	w.queues.join(entry, key)
	if entry.isSleeping() {
		next.sleeps = true
		next.changed = entry.activated
	}
}

// countURLLocked counts a client's inspected request in the record of its host (package breadth).
// Each request is counted only once.
func (s *Search) countURLLocked() {
	r, c := &s.request, &s.chooser
	isCrawled := c.inspected() && !r.isControl() && r.Client.Pin == "" && !r.Page.BestEffort
	if isCrawled && r.crawled == nil {
		r.crawled = s.m.evidence.Breadth.Request(r.Client.Principal, r.Host, c.now)
		c.recallRate()
		if s.usesAhead {
			r.crawled.Ahead.Earn()
		}
		r.isFirstURL = r.crawled.IsNew()
		if r.isFirstURL {
			s.m.evidence.Platforms.Meet(r.Client.Principal, &r.crawled.Membership, c.now)
		}
	}
}
