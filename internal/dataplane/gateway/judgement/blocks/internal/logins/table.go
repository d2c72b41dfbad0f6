// Package logins finds the limits that a site puts on a login, which is one set of cookies and
// credentials. Control requests carry no login, so only the clients' requests can test such a limit.
package logins

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxLogins bounds the logins of one principal at one site.
const maxLogins = 64

// Key identifies a login, which is one set of cookies and credentials of one principal.
type Key struct {
	Principal string
	// ID identifies the login's cookies and credentials. It is the value of ownership.Traits.Login.
	ID uint64
}

// Table has the logins of one site. The zero value is empty.
type Table struct{ byKey fair.LRU[Key, *login] }

// open returns the login, and adds it if it is new.
func (t *Table) open(key Key) *login {
	l := t.byKey.Get(key)
	if l == nil {
		l = &login{}
	}

	t.byKey.Put(key.Principal, key, l, 1)
	t.byKey.Trim(key.Principal, maxLogins)
	return l
}

// Len counts the logins.
func (t *Table) Len() int { return t.byKey.Size() }

// Status says whether a login is stopped or paced, and when a request may next test whether the
// site accepts it again.
type Status struct {
	Phase Phase
	// NextTest is when the next request may test a login that is Stopped.
	NextTest time.Time
}

// Status returns that of a login. An unknown login is Free.
func (t *Table) Status(key Key) Status {
	if l := t.byKey.Get(key); l != nil {
		return Status{Phase: l.phase, NextTest: l.next}
	}
	return Status{}
}

// Turn says when a request may be sent if the site rate-limits its login.
type Turn struct {
	// At is when the request must ask again. It is zero if the login is not stopped, or if this
	// request may go now to test whether the site accepts the login again.
	At time.Time
	// End is the end that the site has stated, or zero.
	End time.Time
	// Paced says that the request needs a turn in the login's queue.
	Paced bool
}

// Admit returns the turn of a request. If the request tests a stopped login, other requests wait for
// it. isRetry says that the request has been rejected before.
func (t *Table) Admit(key Key, isRetry bool, now time.Time) Turn {
	l := t.open(key)
	if l.phase != Stopped {
		return Turn{Paced: l.phase == Paced}
	}

	next := l.next
	if isRetry { // A URL that has not been rejected shows better whether the limit has ended.
		next = next.Add(model.ShortestPause)
	}
	if next.After(now) {
		return Turn{At: next, End: l.end}
	}

	l.next = now.Add(model.TestTime)
	return Turn{}
}

// EarlierTry is an earlier rejection of a request.
type EarlierTry struct {
	Sign site.Sign
	Sent time.Time
	// WasBlamed says that an exit which works has rejected the try.
	WasBlamed bool
}

// Served counts a normal response to the last try of a request, and reports whether that ends a
// pause of the login.
func (t *Table) Served(key Key, sent time.Time, earlier []EarlierTry, now time.Time) (resumed bool) {
	return t.open(key).served(sent, earlier, now)
}

// Pause is a pause of a login that a limit or chance has caused.
type Pause struct {
	Sign site.Sign
	// Limit is what the site had accepted before the pause.
	Limit model.Limit
	// Verdict says whether the pause may have been a limit.
	Verdict pace.Verdict
}

// TakePause follows Served. It returns the last pause of the login once, as soon as it is clear that
// bad URLs were not the cause.
func (t *Table) TakePause(key Key, earlier []EarlierTry, now time.Time) (_ Pause, found bool) {
	l := t.byKey.Get(key)
	if l == nil || l.ended == nil {
		return Pause{}, false
	}
	return l.takePause(earlier, now)
}

// Rejection is a rejected try that had a login.
type Rejection struct {
	Key        Key
	Sign       site.Sign
	RetryAfter time.Duration
	Sent       time.Time
	// Rate is the login's learned rate at which the try was sent, or 0.
	Rate float64
	// IsFirst says that no exit which works has rejected the request before.
	IsFirst bool
	// MeansBadURL says that some URLs of the site always get this kind of rejection.
	MeansBadURL bool
	// Slowest is how long the site's slow responses take.
	Slowest time.Duration
}

// ToldEnd stops the login if r is a limit that states its end, and reports whether it has done so.
// A URL that always gets such a response stops its login only once.
func (t *Table) ToldEnd(r Rejection, now time.Time) (stopped bool) {
	if r.Sign.Outcome != site.Limited || r.RetryAfter == 0 {
		return false
	}
	l := t.open(r.Key)
	if l.phase != Stopped && !r.IsFirst {
		return false
	}

	l.stop(r, now)
	return true
}

// Rejected counts a rejection through an exit that works. It reports whether that has changed the
// login's Status. If the login is Stopped then, the kind of rejection in r is the reason.
func (t *Table) Rejected(r Rejection, now time.Time) (changed bool) {
	return t.open(r.Key).rejected(r, now)
}

// Release follows a control request that has got the same kind of rejection as a request with the
// login, so that the limit is not on the login.
func (t *Table) Release(key Key, sign site.Sign) {
	// Without a stated end, a login is stopped only after several control requests have worked. One
	// rejected control request does not outweigh those.
	if l := t.byKey.Get(key); l != nil && l.sign == sign && sign.HasRetryAfter {
		*l = login{accepted: l.accepted}
	}
}

// IsLimitedWith reports whether the login is known to be limited with that kind of rejection.
func (t *Table) IsLimitedWith(key Key, sign site.Sign) bool {
	l := t.byKey.Get(key)
	return l != nil && l.isLimitedWith(sign)
}

// AnyLimitedWith reports whether any login is known to be limited with that kind of rejection. It
// also returns the last end that the site has stated to such a login, or zero.
func (t *Table) AnyLimitedWith(sign site.Sign) (end time.Time, found bool) {
	for _, l := range t.byKey.All() {
		if l.isLimitedWith(sign) {
			end, found = policy.Later(end, l.end), true
		}
	}
	return end, found
}

// HasStatedEnd reports whether any login waits for an end that the site has stated.
func (t *Table) HasStatedEnd(now time.Time) bool {
	for _, l := range t.byKey.All() {
		if l.end.After(now) {
			return true
		}
	}
	return false
}

// Split returns a copy of the logins for a scope, which has had that share of the pages and has a
// limit with that kind of rejection. It frees the logins of t that this limit has held back.
func (t *Table) Split(sign site.Sign, share float64) (part Table) {
	for key, l := range t.byKey.All() {
		copied := *l
		copied.inARow = slices.Clone(l.inARow)
		copied.accepted = l.accepted.Part(share)
		copied.accepted.AfterLimit = false // The queue of the scope has not been told of that limit.
		part.byKey.Put(key.Principal, key, &copied, 1)

		if l.phase == Free || l.sign.Name == sign.Name {
			*l = login{accepted: l.accepted}
		}
	}
	return part
}
