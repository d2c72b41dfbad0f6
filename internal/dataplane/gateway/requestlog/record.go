// Package requestlog keeps the last requests of each principal, with their tries, until the
// operator asks for them.
package requestlog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// Record is what has happened to one request. It is not safe for concurrent use, and must not be
// copied after Begin.
type Record struct {
	Arrived time.Time
	method  string
	path    string
	// tries has the last tries of the request.
	tries []try
	// first is the initial storage of tries, which saves an allocation for most requests.
	first [1]try
	// omitted counts the earlier tries that have been dropped from tries.
	omitted int
	// BlockedTries counts the tries that were banned or rate limited, including the omitted ones.
	BlockedTries int64
	// Ending is what the client has got.
	Ending gatewayapi.Ending
	// Moved says why the request's session has moved to another exit for this request. It is empty
	// if the session has not moved.
	Moved gatewayapi.MoveCause
	// LastTry is how long the last try took to get a response or a fault. A second try that ran at
	// the same time counts as a part of the last try.
	LastTry time.Duration
	// waited adds up the times during which the request had no running try.
	waited time.Duration
	// waitingSince is when the current wait began. It is zero during a try.
	waitingSince time.Time
}

// try is the record of a try that has failed or got a response.
type try struct {
	proxy *gatewayapi.Proxy
	exit  string
	gatewayapi.Ending
	verdict blocks.Verdict
	// oldCookies says that the try was probably refused for cookies that belong to another address.
	// The user is shown that in place of the verdict.
	oldCookies bool
	kind       gatewayapi.TryKind
}

// Begin starts the record of a request. The query is removed from path.
func (r *Record) Begin(method, path string, now time.Time) {
	r.Arrived = now
	r.waitingSince = now
	r.tries = r.first[:0]
	r.method = method
	r.path = path[:min(len(path), gatewayapi.MaxRecentPath)]
	if i := strings.IndexAny(r.path, "?#;"); i >= 0 { // Some servers put a session ID after a semicolon.
		r.path = r.path[:i]
	}
}

// StopWaiting notes that a try begins, or that the client gets its response without a further try.
func (r *Record) StopWaiting(now time.Time) {
	if !r.waitingSince.IsZero() {
		r.waited += now.Sub(r.waitingSince)
		r.waitingSince = time.Time{}
	}
}

// EndTry notes that a try has got a response or a fault. Unless that result is relayed to the
// client, the request counts as waiting again.
func (r *Record) EndTry(began, now time.Time) {
	r.LastTry = now.Sub(began)
	r.waitingSince = now
}

// AddTry notes how a try has ended. That also becomes the ending of the request, unless a later one
// replaces it. proxy must not be changed afterwards, and exit is empty unless the proxy rotates.
func (r *Record) AddTry(proxy *gatewayapi.Proxy, exit string, kind gatewayapi.TryKind, e gatewayapi.Ending) {
	r.add(try{proxy: proxy, exit: exit, kind: kind, Ending: e})
	r.Ending = e
}

func (r *Record) add(t try) {
	if t.Result == gatewayapi.Banned || t.Result == gatewayapi.RateLimited {
		r.BlockedTries++
	}
	if len(r.tries) == gatewayapi.MaxRecentTries {
		r.tries = slices.Delete(r.tries, 0, 1)
		r.omitted++
	}
	r.tries = append(r.tries, t)
}

// AddResumed adds the tries of a request that has asked for the rest of the body.
func (r *Record) AddResumed(rest *Record) {
	for _, t := range rest.tries {
		t.kind = gatewayapi.ResumedTry
		r.add(t)
	}
	r.omitted += rest.omitted
	r.Moved = cmp.Or(rest.Moved, r.Moved)
}

// FailBody notes that the body of the last successful try was not read to its end, for the reason
// that code names.
func (r *Record) FailBody(code string) {
	for i, t := range slices.Backward(r.tries) {
		if t.Result == gatewayapi.OK || t.Result == gatewayapi.Relayed {
			r.tries[i].Ending = gatewayapi.Ending{Result: gatewayapi.Failed, Error: code}
			return
		}
	}
}

// LeftWhileQueued reports whether the client left while the request had no running try, and no page
// was on its way to the client.
func (r *Record) LeftWhileQueued() bool {
	leftDuringTry := len(r.tries) > 0 && r.tries[len(r.tries)-1].Error == gatewayapi.CodeClientLeft
	return r.Ending.Error == gatewayapi.CodeClientLeft && !leftDuringTry
}

// SetVerdict notes what the response to the last try has turned out to mean.
func (r *Record) SetVerdict(v blocks.Verdict) { r.tries[len(r.tries)-1].verdict = v }

// BlameOldCookies notes that the last try was probably refused for cookies that belong to another
// address, and not for its URL.
func (r *Record) BlameOldCookies() { r.tries[len(r.tries)-1].oldCookies = true }

// Forbidden reports whether the last verdict was that the site refuses the URL.
func (r *Record) Forbidden() bool {
	for _, t := range slices.Backward(r.tries) {
		if t.verdict != blocks.Undecided {
			exitWorks := t.verdict == blocks.Forbidden || t.verdict == blocks.Occasional
			return exitWorks && !t.oldCookies
		}
	}
	return false
}
