package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// Request holds the properties of a request that are common to all of its tries.
type Request struct {
	// Inspected says that the gateway classifies the response. Otherwise it only relays it.
	Inspected bool
	Binding   Binding
	// Repeat says whether the request may be sent again after the current try. It can differ
	// between tries.
	Repeat Repeat
	// MaxTries is the maxTries of the current try's Site, so it can differ between tries too.
	MaxTries int
	// StatesMaxTries says that the user has set that maxTries explicitly.
	StatesMaxTries bool
	// Page describes the requested page, and is zero unless the request is inspected. If
	// Page.BestEffort is set, the client gets the first complete response, and failed tries are
	// handled like those of a tunnel.
	exits.Page
	// Arrived is when the client has begun to wait.
	Arrived time.Time
	// IsSubresource says that a browser needs the response for a page.
	IsSubresource bool
	// DialTimeout bounds one try to open a tunnel.
	DialTimeout time.Duration
}

// Binding says how free a request is to change its exit.
type Binding uint8

// These values say how free a request is to change its exit.
const (
	// Unbound is a request that may use any exit.
	Unbound Binding = iota
	// Login is a request that prefers the exit through which its cookies were received.
	Login
	// Session is a request of a session, which keeps its exit while that exit works.
	Session
	// StrictSession is a request of a session that never changes its exit.
	StrictSession
	// Pinned is a request that is sent only once, through one specific proxy.
	Pinned
)

// Repeat says in which cases a request may be sent again.
type Repeat uint8

// These values say in which cases a request may be sent again.
const (
	// Never is for a request that can have an effect, or whose body is no longer available.
	Never Repeat = iota
	// IfUnanswered is for a request with a safe method and a body. It may be sent again if it has
	// got no response, unless it is inspected.
	IfUnanswered
	Always
)
