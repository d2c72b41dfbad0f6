package blocks

import (
	"math"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/scopes"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxLogins bounds the logins of one principal at one site.
	maxLogins = 64
	// urlsToPause is how many different URLs in a row must be rejected through exits that work to pause their login.
	urlsToPause = 4
	// A login's rate grows by loginGrowth in each second without a pause, and is forgotten after loginMemory.
	loginGrowth, loginMemory = 1.04, 5 * time.Minute
	// forbiddenAfter is when a pause that has not helped is taken for a run of forbidden URLs, unless the site says that it is a limit.
	forbiddenAfter = 75 * time.Second
)

// loginPhase is where the requests with one set of cookies and authorization stand.
//
//	free or paced ── many URLs rejected, or an end stated ──> stopped ── a test is served ──> paced ── time passes ──> free
//	stopped ── no test is served ──> distrusted ── time passes ──> free
//	free ── a URL is served after several 429s ──> paced
type loginPhase uint8

const (
	free loginPhase = iota
	// stopped lets one test through at a time, after login.next.
	stopped
	// paced spaces the requests by what the site has accepted between the last two pauses.
	paced
	// distrusted is for a site that forbids runs of URLs. They stop nothing.
	distrusted
)

type login struct {
	phase loginPhase
	// since is when the phase began, and next when the next request may go. end is the one that the site has stated, or zero.
	since, next, end time.Time
	// sign is that of the limit. explained says that a control request has shown the limit not to be on the exit.
	sign      site.Sign
	explained bool
	// rate is that at the start of paced.
	rate     float64
	accepted run
	recent   marks
	// inARow has when the URLs were first rejected that were sent after served, the last request with a normal response.
	inARow []time.Time
	served time.Time
	// toldToWait counts the responses since then that have said that they are a limit, also those to one URL.
	toldToWait int
}

// Logins has the limits that a site puts on credentials. Control requests carry none, so only the clients' requests can test those.
type Logins struct{ byKey fair.LRU[loginKey, *login] }

type loginKey struct {
	principal string
	id        uint64
}

func (all *Logins) find(r *Request) *login {
	return all.byKey.Get(loginKey{r.Origin.Principal, r.Login})
}

func (all *Logins) open(r *Request) *login {
	l := all.find(r)
	if l == nil {
		l = &login{}
	}
	all.byKey.Put(r.Origin.Principal, loginKey{r.Origin.Principal, r.Login}, l, 1)
	all.byKey.Trim(r.Origin.Principal, maxLogins)
	return l
}

// Turn is when a request with a limited login may go.
type Turn struct {
	// At is zero if it may go now. With Booked it may go then, and otherwise it must ask again.
	At     time.Time
	Booked bool
	// End is the one that the site has stated, or zero.
	End time.Time
}

// Limited reports whether the requests of that login must be passed to Admit.
func (all *Logins) Limited(principal string, id uint64) bool {
	l := all.byKey.Get(loginKey{principal, id})
	if l == nil {
		return false
	}
	return l.phase == stopped || l.phase == paced
}

// Admit returns the turn of r, and counts it. earlier is the last turn that r has got.
func (all *Logins) Admit(r *Request, earlier Turn, deadline, now time.Time) Turn {
	switch l := all.open(r); {
	case l.phase == stopped:
		next := l.next
		if len(r.Earlier) > 0 { // a URL that has not been rejected is the better test
			next = next.Add(pauses[0])
		}
		if next.After(now) {
			return Turn{At: next, End: l.end}
		}
		l.next = now.Add(testTime)
	case l.phase == paced && earlier.Booked && earlier.At.After(l.since):
	case l.phase == paced:
		at := policy.Later(l.next, now)
		if at.After(now) && at.After(deadline) {
			return Turn{At: at}
		}
		l.next = at.Add(time.Duration(float64(time.Second) / l.rateAt(at)))
		if at.After(now) {
			return Turn{At: at, Booked: true}
		}
	}
	return Turn{}
}

func (l *login) rateAt(at time.Time) float64 {
	return l.rate * math.Pow(loginGrowth, min(at.Sub(l.since), loginMemory).Seconds())
}

// served counts a normal response, and reports whether that ends a pause.
func (all *Logins) served(r *Request, now time.Time) (resumed bool) {
	if r.Login == 0 {
		return false
	}
	l := all.open(r)
	switch {
	case l.phase == stopped && !r.Sent.Before(l.since):
		resumed = true
		l.resume(r.Sent, now)
	case l.phase == free && l.toldToWait >= several && !r.isFirst() && l.accepted.count > 0: // few clients hold too few URLs to stop it
		l.sign = r.Earlier[len(r.Earlier)-1].Sign
		l.explained = true
		resumed = true
		l.resume(r.Sent, now)
	case l.phase == paced && now.Sub(l.since) > loginMemory, l.phase == distrusted && now.Sub(l.since) > meansBadURL.lifetime():
		*l = login{}
	}
	l.accepted.add(r.Sent, time.Time{})
	l.recent <<= 1
	l.toldToWait = 0
	l.served = policy.Later(l.served, r.Sent)
	l.inARow = slices.DeleteFunc(l.inARow, func(sent time.Time) bool { return !sent.After(l.served) })
	return resumed
}

// resume ends a pause after the test that was sent at that time.
func (l *login) resume(sent, now time.Time) {
	l.rate = float64(max(l.accepted.count, 1)) / max(sent.Sub(l.accepted.since), pauses[0]).Seconds()
	l.phase = paced
	l.since = now
	l.next = now
	l.end = time.Time{}
	l.accepted = run{since: sent}
	l.recent = 0
}

// toldEnd stops the login of r until the end that r states. A URL that always gets such a response does that only once.
func (all *Logins) toldEnd(r *Rejection, m moment) {
	if r.Sign.Outcome != site.Limited || r.RetryAfter == 0 {
		return
	}
	if l := all.open(&r.Request); l.phase == stopped || r.isFirst() {
		l.stop(r, m.now)
		m.traceLogin(l)
	}
}

func (l *login) stop(r *Rejection, now time.Time) {
	if l.phase != stopped {
		l.phase = stopped
		l.since = now
		l.next = now.Add(pauses[0])
		l.sign = r.Sign
	}
	if r.Sent.After(l.since) { // a test has failed
		l.next = now.Add(min(max(now.Sub(l.since)/2, pauses[0]), quietPause))
	}
	if r.RetryAfter > 0 {
		l.end = now.Add(min(r.RetryAfter, longestEnd))
		l.next = policy.Later(l.next, now.Add(min(r.RetryAfter, longestPause)))
	}
}

// release follows a control request that was rejected like r, so that the limit is not on the login.
func (all *Logins) release(r *Rejection) {
	l := all.find(&r.Request)
	if l == nil || l.phase == distrusted || l.sign != r.Sign {
		return
	}
	// Once other controls have worked, only a stated end outweighs them.
	if !l.explained || r.Sign.NamesEnd {
		*l = login{accepted: l.accepted}
	}
}

// isFirst reports whether no exit that works has rejected the request before.
func (r *Request) isFirst() bool {
	return !slices.ContainsFunc(r.Earlier, func(earlier *Rejection) bool { return earlier.blamed })
}

// rejected counts a rejection through an exit that works, and reports whether the login is stopped because of its sign.
func (all *Logins) rejected(r *Rejection, m moment) (isStopped bool) {
	l, now := all.open(&r.Request), m.now
	if r.isFirst() || !m.knows(meansBadURL, r.Sign) {
		l.recent.mark(1)
	}
	if r.isFirst() && r.Sent.After(l.served) && len(l.inARow) < maxLogins {
		l.inARow = append(l.inARow, r.Sent)
	}
	if r.Sign.Outcome == site.Limited {
		l.toldToWait++
	}
	known, needed := l.phase == paced && l.sign == r.Sign, urlsToPause
	if known { // the rejections come without a control request then, and so before the responses to the requests that are under way
		needed = urlsToPause/2 + int(l.rateAt(now)*m.site.history.slowest.Seconds()/3)
	}
	many := len(l.inARow) >= needed || l.recent.count() >= frequentAtSite
	switch {
	case l.phase == stopped && now.Sub(l.since) > forbiddenAfter && r.Sign.Outcome != site.Limited && !r.Sign.NamesEnd:
		// Waiting has not helped, and the site has never called it a limit.
		*l = login{phase: distrusted, since: now}
		m.traceLogin(l)
	case l.phase == stopped && l.sign != r.Sign:
	// The rejection has another cause than the limit.
	case l.phase == stopped && r.Sent.After(l.since) && !r.Sign.NamesEnd && len(l.inARow) < urlsToPause:
		l.resume(r.Sent, now) // every client may hold a URL that never works
		m.traceLogin(l)
	case l.phase == stopped, l.phase != distrusted && many && l.accepted.count > 0 && !r.Sent.Before(l.since):
		l.stop(r, now)
		l.explained = true
		m.traceLogin(l)
		return true
	}
	return false
}

// limitedBy reports whether the login of r is known to be limited with the sign of r.
func (all *Logins) limitedBy(r *Rejection) bool {
	l := all.find(&r.Request)
	return l != nil && l.explained && l.sign == r.Sign
}

// explains reports whether r can be put down to its login without a control request. While the login is stopped, every fourth try gets one.
func (all *Logins) explains(r *Rejection) bool {
	if !all.limitedBy(r) {
		return false
	}
	doubts, _ := r.doubts()
	testsLogin := all.find(&r.Request).phase == stopped && !r.isFourthTry()
	return doubts < r.Guesses || testsLogin
}

// statedEnd returns the last end of a stopped login, and whether there is such a login.
func (all *Logins) statedEnd(sign site.Sign) (end time.Time, limited bool) {
	for _, l := range all.byKey.All() {
		if l.explained && l.sign == sign {
			end = policy.Later(end, l.end)
			limited = true
		}
	}
	return end, limited
}

// handOver copies the logins to a scope, and frees those that its limit has held back.
func (all *Logins) handOver(section *Logins, e *scopes.Separation) {
	for key, l := range all.byKey.All() {
		copied := *l
		copied.inARow = slices.Clone(l.inARow)
		copied.accepted = l.accepted.part(e.Share)
		section.byKey.Put(key.principal, key, &copied, 1)
		if l.phase == free || l.sign.Name == e.Sign.Name {
			*l = login{accepted: l.accepted}
		}
	}
}
