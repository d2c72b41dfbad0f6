// Package requestlog keeps the last requests of each principal, with their tries, until the
// operator asks for them.
package requestlog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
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
	// details is nil for most requests.
	details *details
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
	// lastWait is the part of waited that came just before the last try.
	lastWait time.Duration
	// waitingSince is when the current wait began. It is zero during a try.
	waitingSince time.Time
}

// Try describes a try that has failed or got a response.
type Try struct {
	// Proxy must not be changed afterwards.
	Proxy *gatewayapi.Proxy
	// Exit is empty unless the proxy rotates.
	Exit string
	gatewayapi.Ending
	Kind  gatewayapi.TryKind
	Class gatewayapi.TryClass
	Began time.Time
	Took  time.Duration
	// RetryAfter is how long the site has asked the client to wait.
	RetryAfter time.Duration
}

// try is the record of a Try.
type try struct {
	Try
	// waited is for how long the request had no running try before this one.
	waited time.Duration
	// decisions is nil for a try that got a page.
	decisions *decisions
}

// details has the parts of a Record that a normal page does not need, so that they cost it no
// memory.
type details struct {
	// omitted counts the earlier tries that have been dropped from Record.tries.
	omitted int
	// failed counts the tries that have ended with an error, including the omitted ones.
	failed int
	// stopRule is the name of the rule that has given the request up, if any.
	stopRule string
	// exitRule names the last reason for which the request has waited for an exit or has got none.
	exitRule string
	own      ownRequests
}

// clone returns a copy of d that only shares the series of own requests. d can be nil.
func (d *details) clone() *details {
	if d == nil {
		return nil
	}
	copied := *d
	copied.own.series = slices.Clone(d.own.series)
	return &copied
}

func (r *Record) openDetails() *details {
	if r.details == nil {
		r.details = &details{}
	}
	return r.details
}

// Tries returns how many tries have ended, which is the number of the last one.
func (r *Record) Tries() int {
	if r.details == nil {
		return len(r.tries)
	}
	return r.details.omitted + len(r.tries)
}

// FailedTries returns how many tries have ended with an error instead of a whole response.
func (r *Record) FailedTries() int {
	if r.details == nil {
		return 0
	}
	return r.details.failed
}

// HasSucceeded reports whether the request has so far ended with a page, or was relayed.
func (r *Record) HasSucceeded() bool {
	return r.Ending.Result == gatewayapi.OK || r.Ending.Result == gatewayapi.Relayed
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
		r.lastWait = now.Sub(r.waitingSince)
		r.waited += r.lastWait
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
// replaces it.
func (r *Record) AddTry(t Try) {
	added := try{Try: t}
	if t.Kind != gatewayapi.SecondTry {
		added.waited = r.lastWait
	}
	r.add(added)
	r.Ending = t.Ending
}

func (r *Record) add(t try) {
	if t.Result == gatewayapi.Banned || t.Result == gatewayapi.RateLimited {
		r.BlockedTries++
	}
	if t.Error != "" {
		r.openDetails().failed++
	}
	if len(r.tries) == gatewayapi.MaxRecentTries {
		r.tries = slices.Delete(r.tries, 0, 1)
		r.openDetails().omitted++
	}
	r.tries = append(r.tries, t)
}

// AddResumed adds the tries of a request that has asked for the rest of the body.
func (r *Record) AddResumed(rest *Record) {
	earlier := r.Tries()
	for _, t := range rest.tries {
		t.Kind = gatewayapi.ResumedTry
		r.add(t)
	}
	r.Moved = cmp.Or(rest.Moved, r.Moved)
	if rest.details == nil {
		return
	}

	d := r.openDetails()
	d.omitted += rest.details.omitted
	d.own.omitted += rest.details.own.omitted
	for _, s := range rest.details.own.series {
		d.own.add(s.Series, earlier+s.try)
	}
	if rule := rest.details.stopRule; rule != "" { // It has ended only the request for the rest.
		r.AddNextRule(rule)
	}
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

// EndingOf describes a response with the summary s and the given status.
func EndingOf(s *site.Summary, status int) gatewayapi.Ending {
	switch {
	case s.Outcome == site.Failed && s.Result == site.OK:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Status: status}
	case s.Outcome == site.Unreachable:
		return gatewayapi.Ending{Result: gatewayapi.Failed, Status: status, Error: gatewayapi.CodeSiteUnreachable}
	default:
		return gatewayapi.Ending{Result: gatewayapi.RequestResult(s.Result), Status: status, Rule: s.Rule}
	}
}
