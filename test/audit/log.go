// Package audit checks a crawl against the gateway's promises, which are R55 to R61 and R68 of
// docs/reference/guarantees.md. It sees what the clients have sent and got, what the sites have
// got, and the gateway's counts. It imports nothing of the gateway, so that a mistake in a rule
// cannot hide itself.
//
// A Log (log.go) records a crawl, in real or simulated time. http.go connects it to net/http.
// Log.Check finds out which request of a client each visit belongs to (crawl.go), and then checks
// each promise (promises.go, counts.go, ahead.go, sessions.go, principals.go and recovery.go).
package audit

import (
	"net/http"
	"strconv"
	"sync"
	"time"
)

// RequestField is the header field that carries the number of a client's request to the site.
// VisitField carries the number of a visit back to the client.
const (
	RequestField = "X-Audit-Request"
	VisitField   = "X-Audit-Visit"
)

// MovedField is how the gateway tells a client that its session has moved.
const MovedField = "X-Egress-Moved"

// Message is a request as its client sends it, or as a site gets it.
type Message struct {
	// Host has no port, and URL is the path with its query.
	Method, Host, URL string
	Header            http.Header
}

// Request is one request of a client.
type Request struct {
	Message
	// Session is empty for a request without one.
	Principal, Session string

	// asked is when the client sent the request. answered is when the head of the response arrived,
	// or when the client gave up, and is zero until then.
	asked, answered time.Time
	// status is 0 without a response. answer is the visit whose response the client got, or nil.
	status int
	answer *Visit
	// told says that the response had the MovedField.
	told bool
	// tries are the visits that were made for the request, the earliest first.
	tries []*Visit
}

// Visit is one request that a site has received.
type Visit struct {
	Message
	// Exit is equal for the visits through one fixed proxy, or through one ID of a vendor.
	Exit string
	// Sent is when the gateway began the try. If that is not known, Log.Arrive sets it to the time
	// of the arrival.
	Sent time.Time

	// left is when the site finished its response, or noticed that the connection was closed. It is
	// zero until then.
	arrived, left time.Time
	// rejected says that the site has refused or failed the request.
	rejected bool
	// read is when the client was done with the body of the response. It is zero until then.
	read time.Time
}

// Log records one crawl. It is safe for concurrent use, and the zero value is empty.
type Log struct {
	mu       sync.Mutex
	requests []*Request
	visits   []*Visit
	closed   bool
	// failures has the times at which connections through each exit have failed. ends has the time
	// at which each exit stops working.
	failures map[string][]time.Time
	ends     map[string]time.Time
	// statedEnd is the latest end of a limit or an outage that a site has stated.
	statedEnd time.Time
	// ahead has the events of the connections that were opened ahead of their requests.
	ahead []aheadEvent
}

// Close makes the Log ignore later visits and failures. A gateway that still runs can send more, so
// close the Log before reading the Counts.
func (l *Log) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// Ask records that a client sends r now. It returns the value for RequestField.
func (l *Log) Ask(r Request) (number string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.asked = time.Now()
	l.requests = append(l.requests, &r)
	return strconv.Itoa(len(l.requests))
}

// Answer records the head of the response to a request. visit is the value of VisitField. The
// status is 0 if there is no response.
func (l *Log) Answer(request string, status int, visit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := numbered(l.requests, request)
	r.answered = time.Now()
	r.status = status
	r.answer = numbered(l.visits, visit)
}

// BodyEnded records that a client is done with the body of a response. visit is the value of
// VisitField.
func (l *Log) BodyEnded(visit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v := numbered(l.visits, visit); v != nil && v.read.IsZero() {
		v.read = time.Now()
	}
}

// Told records that the response to a request has the MovedField.
func (l *Log) Told(request string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	numbered(l.requests, request).told = true
}

// ConnectionFailed records that a connection through an exit is refused or begins to hang now, whatever
// its destination. An open connection counts as hanging if the proxy forwards no part of a response.
func (l *Log) ConnectionFailed(exit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if l.failures == nil {
		l.failures = map[string][]time.Time{}
	}
	l.failures[exit] = append(l.failures[exit], time.Now())
}

// ExitEnds records when an exit stops working or is taken away. The time can be in the future.
func (l *Log) ExitEnds(exit string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ends == nil {
		l.ends = map[string]time.Time{}
	}
	l.ends[exit] = at
}

// StatesEnd records that a site asks a client to wait until then.
func (l *Log) StatesEnd(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.statedEnd = later(l.statedEnd, at)
}

// Arrive records that a site gets v now. It returns the value for VisitField.
func (l *Log) Arrive(v Visit) (number string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return ""
	}

	v.arrived = time.Now()
	if v.Sent.IsZero() {
		v.Sent = v.arrived
	}

	l.visits = append(l.visits, &v)
	return strconv.Itoa(len(l.visits))
}

// Leave records that the site is done with a visit. A rejection is a block, a limit, a server error
// or a missing response, but not a 404.
func (l *Log) Leave(visit string, rejected bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v := numbered(l.visits, visit); v != nil {
		v.left = time.Now()
		v.rejected = rejected
	}
}

// numbered returns the entry with that number, which counts from 1, or nil.
func numbered[T any](all []*T, number string) *T {
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || n > len(all) {
		return nil
	}
	return all[n-1]
}
