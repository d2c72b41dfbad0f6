package logins

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

const (
	// urlsToStop is how many different URLs in a row must be rejected, through exits that work, to
	// stop their login.
	urlsToStop = 4
	// maxInARow bounds the rejected URLs that a login remembers.
	maxInARow = 64
	// pacedFor is how long a login stays paced after its last pause.
	pacedFor = 5 * time.Minute
	// forbiddenAfter is how long a login stays stopped while the site keeps rejecting it. After
	// that, the gateway assumes that the URLs are forbidden and resumes the login, unless the
	// rejections say that they are a rate limit. The value is longer than a typical per-minute
	// limit lasts.
	forbiddenAfter = 75 * time.Second
)

// Phase says how the requests with one login are held back.
//
//	Free or Paced ── many URLs rejected, or an end stated ──> Stopped
//	Stopped ── a test is served ──> Paced ── time passes ──> Free
//	Stopped ── no test is served ──> Distrusted ── time passes ──> Free
//	Free ── a URL is served after several 429s ──> Paced
type Phase uint8

// The phases of a login at one site.
const (
	// Free holds no request back.
	Free Phase = iota
	// Stopped lets one request through at a time, to test whether the site accepts the login again.
	Stopped
	// Paced sends the requests through a queue of their own, whose rate package pace learns.
	Paced
	// Distrusted is for a site that forbids many URLs in a row. Consecutive rejections then do not
	// stop the login.
	Distrusted
)

// login is the state machine of one login at one site.
type login struct {
	phase Phase
	// since is when the phase began.
	since time.Time
	// next is when the next request may test whether the site accepts the login again.
	next time.Time
	// end is the end that the site has stated, or zero.
	end time.Time

	// sign is the kind of rejection by which the site shows the limit.
	sign site.Sign
	// explained says that a control request has shown the limit not to be on the exit.
	explained bool
	// rate is the learned rate at which the login was last stopped, or 0.
	rate float64
	// ended describes the login's last pause. It is kept until that pause is known to have been a
	// rate limit.
	ended *model.Limit
	// longestClosure is the longest time without a page in which the site rejected a URL that has
	// worked afterwards.
	longestClosure time.Duration

	// counts has all pages and rejections of the login, for the comparison.
	counts pace.Counts
	// comparison finds out whether lower rates bring fewer rejections.
	comparison pace.Comparison
	// accepted counts the pages since the last pause.
	accepted model.PageRun
	recent   model.Window

	// lastServed is when the last request was sent that has got a normal response.
	lastServed time.Time
	// inARow has, for each URL that was rejected since lastServed, when its first try was sent.
	inARow []time.Time
	// toldToWait counts the responses since the last page that have called themselves a limit, even
	// if all were for one URL.
	toldToWait int
}

func (l *login) isLimitedWith(sign site.Sign) bool { return l.explained && l.sign == sign }

// served counts a normal response to a request with the login, and reports whether that ends a
// pause of the login.
func (l *login) served(sent time.Time, earlier []EarlierTry, now time.Time) (resumed bool) {
	wasBlamed := slices.ContainsFunc(earlier, func(try EarlierTry) bool { return try.WasBlamed })
	switch age := now.Sub(l.since); {
	case l.phase == Stopped && !sent.Before(l.since):
		resumed = true
		l.resume(l.since, sent, now)
	case l.phase == Free && l.toldToWait >= model.Several && wasBlamed && l.accepted.Count > 0:
		// This was a limit, but a few clients hold too few URLs to have stopped the login.
		l.sign = earlier[len(earlier)-1].Sign
		l.explained = true
		resumed = true
		l.resume(policy.Later(l.lastServed, earlier[0].Sent), sent, now)
	case l.phase == Paced && age > pacedFor, l.phase == Distrusted && age > model.FactLifetime:
		*l = login{}
	}

	if len(l.inARow) > 0 && len(earlier) > 0 {
		l.longestClosure = max(l.longestClosure, earlier[len(earlier)-1].Sent.Sub(l.inARow[0]))
	}

	l.counts.Pages++
	l.accepted.Add(sent, time.Time{})
	l.recent.AddPage()
	l.toldToWait = 0
	l.lastServed = policy.Later(l.lastServed, sent)
	l.inARow = slices.DeleteFunc(l.inARow, func(at time.Time) bool { return !at.After(l.lastServed) })
	return resumed
}

// resume ends a pause that has lasted from began until the last request was sent that has tested
// the login. That request may have been rejected, if its URL may be one that never works.
func (l *login) resume(began, sent, now time.Time) {
	accepted := l.accepted
	if last := l.ended; last != nil {
		// No rejected URL has worked after the last pause, so the limit has also counted the pages
		// before that pause.
		accepted = model.PageRun{
			Count:      last.Accepted + l.accepted.Count,
			Since:      last.Began.Add(-last.Span.Duration()),
			AfterLimit: last.Cycle > 0,
		}
	}
	if l.resumedTooEarly() { // The site was closed throughout both pauses.
		began = l.ended.Began
	}

	shown := gatewayapi.Limit{
		Accepted:  max(accepted.Count, 1),
		Span:      gatewayapi.MillisOf(max(began.Sub(cmp.Or(accepted.Since, began)), 0)),
		Pause:     gatewayapi.MillisOf(max(sent.Sub(began), model.ShortestPause)),
		Announced: true,
		Rate:      l.rate,
	}
	if accepted.AfterLimit {
		shown.Cycle = shown.Span + shown.Pause
	}
	l.ended = &model.Limit{Limit: shown, At: began, Began: began}

	l.phase = Paced
	l.since = now
	l.next = now
	l.end = time.Time{}
	l.accepted = model.PageRun{Since: sent, AfterLimit: true}
	l.recent = 0
}

// resumedTooEarly reports whether the login has had no page since its last pause.
func (l *login) resumedTooEarly() bool { return l.ended != nil && l.accepted.Count == 0 }

// takePause returns the login's last pause once it is clear that bad URLs were not its cause. A URL
// that was rejected must have worked, unless the pause was as long as that of a limit. A pause
// lasts far longer if every client holds a bad URL.
func (l *login) takePause(earlier []EarlierTry, now time.Time) (_ Pause, found bool) {
	closed := l.ended.Pause.Duration()
	looksLikeLimit := closed >= model.OutageTime && closed <= forbiddenAfter
	wasRejected := slices.ContainsFunc(earlier, func(try EarlierTry) bool {
		return try.Sign == l.sign && try.Sent.Before(l.since)
	})
	if !wasRejected && !looksLikeLimit {
		return Pause{}, false
	}

	before := pace.Counts{Pages: l.counts.Pages - l.accepted.Count, Rejections: l.counts.Rejections}
	incident := pace.Incident{Counts: before, Rate: l.rate, Began: l.ended.Began, Closed: closed}
	pause := Pause{Sign: l.sign, Limit: *l.ended, Verdict: l.comparison.Judge(incident, now)}
	l.ended = nil
	return pause, true
}

// stop begins a pause, or puts off the next request that tests whether the present pause can end.
func (l *login) stop(r Rejection, now time.Time) {
	if l.phase != Stopped {
		l.phase = Stopped
		l.since = now
		l.next = now.Add(model.ShortestPause)
		l.sign = r.Sign
		l.rate = r.Rate
	}

	if r.Sent.After(l.since) { // The request that tested the stopped login was rejected.
		l.next = now.Add(min(max(now.Sub(l.since)/2, model.ShortestPause), model.QuietPause))
	}
	if r.RetryAfter > 0 {
		l.end = now.Add(min(r.RetryAfter, model.LongestEnd))
		l.next = policy.Later(l.next, now.Add(min(r.RetryAfter, model.LongestPause)))
	}
}

// rejected counts a rejection through an exit that works, and reports whether that has changed the
// login's Status.
func (l *login) rejected(r Rejection, now time.Time) (changed bool) {
	l.count(r)

	isStopped := l.phase == Stopped
	isCalledLimit := r.Sign.Outcome == site.Limited || r.Sign.HasRetryAfter
	switch {
	case isStopped && now.Sub(l.since) > forbiddenAfter && !isCalledLimit:
		// Waiting has not helped, so the URLs are probably forbidden.
		*l = login{phase: Distrusted, since: now}
	case isStopped && l.sign != r.Sign:
		// The rejection has another cause than the limit.
		return false
	case isStopped && r.Sent.After(l.since) && !r.Sign.HasRetryAfter && l.mayHoldOnlyBadURLs(now):
		l.resume(l.since, r.Sent, now)
	case isStopped, l.phase != Distrusted && l.hasManyRejections(r, now) && !r.Sent.Before(l.since):
		l.stop(r, now)
		l.explained = true
	default:
		return false
	}
	return true
}

func (l *login) count(r Rejection) {
	l.counts.Rejections++
	if r.IsFirst || !r.MeansBadURL {
		l.recent.AddRejections(1)
	}
	if r.IsFirst && r.Sent.After(l.lastServed) && len(l.inARow) < maxInARow {
		l.inARow = append(l.inARow, r.Sent)
	}
	if r.Sign.Outcome == site.Limited {
		l.toldToWait++
	}
}

// hasManyRejections reports whether r and the rejections before it are enough to stop the login.
func (l *login) hasManyRejections(r Rejection, now time.Time) bool {
	if l.resumedTooEarly() {
		// Only further URLs show that the URLs of the last pause were not to blame.
		return len(l.inARow) >= urlsToStop
	}

	needed := urlsToStop
	if l.sign == r.Sign {
		// The rejections of a known limit get no control request, so they are counted before the
		// responses to the requests that are still under way.
		rate := float64(l.accepted.Count) / max(now.Sub(l.accepted.Since), time.Second).Seconds()
		needed = urlsToStop/2 + int(rate*r.Slowest.Seconds()/3)
	}
	return l.accepted.Count > 0 && (len(l.inARow) >= needed || l.recent.Rejections() >= model.FrequentAtSite)
}

// mayHoldOnlyBadURLs reports whether every client of a stopped login may hold a URL that never works.
// A few URLs that keep failing show nothing else, unless the login's limit has lasted about as long
// before.
func (l *login) mayHoldOnlyBadURLs(now time.Time) bool {
	return len(l.inARow) < urlsToStop && now.Sub(l.since) > 2*l.longestClosure
}
