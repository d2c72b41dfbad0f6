package gcpemulator

import (
	"net/http"
	"path"
	"slices"
	"sync"
	"time"
)

// Match selects the calls that a fault applies to. Each field is a pattern as in path.Match, and an
// empty field matches everything.
type Match struct {
	// Call is the method's name, such as "instances.insert" or "instances.*".
	Call string
	// Project and Zone come from the URL. Name is the resource's name, which for an insert is in
	// the body.
	Project, Zone, Name string
}

// On matches all calls of one method.
func On(call string) Match { return Match{Call: call} }

type rule struct {
	match Match
	fault Fault
	left  int // the number of further calls that it applies to; negative for no limit
}

func (m Match) matches(c *call, target string) bool {
	for _, p := range [][2]string{{m.Call, c.name}, {m.Project, c.projectID}, {m.Zone, c.zone}, {m.Name, target}} {
		if ok, err := path.Match(p[0], p[1]); p[0] != "" && (err != nil || !ok) {
			return false
		}
	}
	return true
}

// Inject applies f to every matching call until remove is called.
func (e *Emulator) Inject(m Match, f Fault) (remove func()) { return e.inject(m, f, -1) }

// InjectNext applies f to the next n matching calls.
func (e *Emulator) InjectNext(n int, m Match, f Fault) (remove func()) { return e.inject(m, f, n) }

// InjectOnce applies f to the next matching call.
func (e *Emulator) InjectOnce(m Match, f Fault) (remove func()) { return e.inject(m, f, 1) }

func (e *Emulator) inject(m Match, f Fault, times int) func() {
	r := &rule{match: m, fault: f, left: times}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.rules = append(e.rules, r)

	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.rules = slices.DeleteFunc(e.rules, func(x *rule) bool { return x == r })
	}
}

// used counts one use of the rule, and removes the rule after its last use.
func (e *Emulator) used(r *rule) {
	if r.left--; r.left == 0 {
		e.rules = slices.DeleteFunc(e.rules, func(x *rule) bool { return x == r })
	}
}

// Hold pauses the next call that matches before it takes effect. reached is closed when it pauses.
func (e *Emulator) Hold(m Match) (reached <-chan struct{}, release func()) {
	return e.hold(m, func(f *Fault, until <-chan struct{}) { f.Hold = until })
}

// HoldAnswer pauses the next matching call after it has taken effect, before the response is sent.
func (e *Emulator) HoldAnswer(m Match) (reached <-chan struct{}, release func()) {
	return e.hold(m, func(f *Fault, until <-chan struct{}) { f.HoldAnswer = until })
}

func (e *Emulator) hold(m Match, how func(*Fault, <-chan struct{})) (<-chan struct{}, func()) {
	reached, released := make(chan struct{}), make(chan struct{})
	f := Fault{held: sync.OnceFunc(func() { close(reached) })}
	how(&f, released)
	e.InjectOnce(m, f)
	return reached, sync.OnceFunc(func() { close(released) })
}

// Deny rejects every call as the API rejects a caller. The status is 401 for the reason
// "authError", and 403 for others, such as "forbidden", "accessNotConfigured", "quotaExceeded" and
// "rateLimitExceeded".
func (e *Emulator) Deny(reason string) (restore func()) {
	f := Fault{Status: http.StatusForbidden, Reason: reason, Message: "Denied: " + reason}
	if reason == "authError" {
		f.Status, f.Message = http.StatusUnauthorized, "Request had invalid authentication credentials."
	}
	return e.Inject(Match{}, f)
}

// limit is a rate limit that allows perMinute calls within any minute.
type limit struct {
	match      Match
	perMinute  int
	code       int
	retryAfter string
	seen       []time.Time
}

// rateLimitMessage is the message of the API's rate limit error:
// https://cloud.google.com/compute/docs/api/rate-limits
const rateLimitMessage = "Quota exceeded for quota metric 'Queries' and limit 'Queries per minute' of service 'compute.googleapis.com'."

// LimitRate rejects matching calls beyond perMinute, with the given status (403 or 429) and
// Retry-After header ("" for none).
func (e *Emulator) LimitRate(m Match, perMinute, status int, retryAfter string) (remove func()) {
	l := &limit{match: m, perMinute: perMinute, code: status, retryAfter: retryAfter}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.limits = append(e.limits, l)

	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.limits = slices.DeleteFunc(e.limits, func(x *limit) bool { return x == l })
	}
}

// overLimit returns the status and Retry-After header with which to reject a call, or code 0 if the
// call is within all limits.
func (e *Emulator) overLimit(c *call, target string) (code int, retryAfter string) {
	for _, l := range e.limits {
		if !l.match.matches(c, target) {
			continue
		}

		l.seen = slices.DeleteFunc(l.seen, func(t time.Time) bool { return c.now.Sub(t) >= time.Minute })
		if len(l.seen) >= l.perMinute {
			return l.code, l.retryAfter
		}
		l.seen = append(l.seen, c.now)
	}
	return 0, ""
}
