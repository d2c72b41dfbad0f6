package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// Request is what the tries of a request have in common.
type Request struct {
	Mode    Mode
	Binding Binding
	// Repeat is for the current try.
	Repeat Repeat
	// Page is zero unless the request is inspected. With BestEffort, the request gets the first whole response, and its failures are treated like a tunnel's.
	exits.Page
	// DialTimeout bounds one try to open a tunnel.
	DialTimeout time.Duration
}

// Mode says what the gateway does with a request.
type Mode uint8

// The modes. The first two are relayed without a look at the response.
const (
	Tunnel Mode = iota
	Plain
	InspectedPlain
	InspectedInTunnel
)

// Binding says how free a request is to change its exit.
type Binding uint8

// The bindings.
const (
	// Unbound may use any exit.
	Unbound Binding = iota
	// Login prefers the exit that has got its cookies.
	Login
	// Session keeps its exit while that exit works, and StrictSession always.
	Session
	StrictSession
	// Pinned is sent once, through one proxy.
	Pinned
)

// Repeat says when a request may be sent again.
type Repeat uint8

// The values of Repeat.
const (
	// Never is for a request that can have an effect, or whose body is gone.
	Never Repeat = iota
	// IfUnanswered is for a safe request with a body, unless it is inspected.
	IfUnanswered
	Always
)
