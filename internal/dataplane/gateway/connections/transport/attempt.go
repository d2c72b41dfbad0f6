package transport

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
)

// Route is the way from the gateway to a site.
type Route struct {
	// ProxyID identifies the proxy. It changes when the proxy is replaced by a new instance.
	ProxyID string
	// Exit names one exit of a rotating proxy, and Proxy then has the credentials for that exit. It
	// is empty for other proxies.
	Exit  string
	Proxy *proxyspec.Proxy
	// List is equal for the entries of one list, whose vendor may count their connections together.
	// It is empty for other proxies.
	List string
	// Authorization caches the result of Proxy.Authorization().
	Authorization string
	// Owner is who may reuse the connection, or zero for everybody. A site can tell that the
	// requests on one connection belong together.
	Owner Owner
	// Trust says which certificates of the site are accepted.
	Trust sitecert.Trust
	// Mirrors says that the site sees a copy of the client's handshake, if the request has a
	// Mirror.
	Mirrors bool
	// Capped says that each request needs a connection of its own, because the proxy's leases count
	// connections.
	Capped bool
	// Stock is nil unless the proxy may have spare connections.
	Stock *Stock
	// Failing says that the proxy has just failed.
	Failing bool
	// TakesAhead allows the use of a connection from Opener.OpenAhead. The request must be
	// repeatable, because the site may be closing that connection.
	TakesAhead bool
	User       User
}

// Owner is a principal and its session, if any.
type Owner struct{ Principal, Session string }

// Stream is what carries one request. Its methods do not block, and any goroutine may call them.
type Stream interface {
	// Cut makes the request fail.
	Cut()
	// TakeTraffic returns the bytes on the socket to the proxy since its last call.
	TakeTraffic() (sent, received int64)
}

// SharedStream is a Stream on a connection that other requests use too.
type SharedStream interface {
	Stream
	// Overdue stops further requests from using the connection, if the connection has received
	// nothing since this request was sent.
	Overdue()
}

// User is the transport's view of the try for which a request is sent. It receives the request's
// Stream, and is told of its progress. Its methods do not block.
type User interface {
	// Attach gives the try its stream, in place of any earlier stream. It reports false if the try
	// has been cut.
	Attach(Stream) bool
	// Detach takes the stream back after a complete response. If another request may use its
	// connection, Detach calls keep and reports true.
	Detach(keep func()) bool
	// WasCut reports whether the try has aborted its request with Stream.Cut.
	WasCut() bool
	// Received is called when a part of the response arrives.
	Received()
	// Account returns a function that counts traffic for the try's exit after the try has ended.
	// The function does not block.
	Account() func(up, down int64)
}

// Pool names a separate set of reusable connections. Through a proxy endpoint that rotates, each
// connection has an exit address of its own.
type Pool uint8

// These are the separate pools in which reusable connections are kept.
const (
	// CommonPool is for the requests of clients.
	CommonPool Pool = iota
	// RejectedPool has the connections on which a site has rejected a request.
	RejectedPool
	// aheadPool has the connections that were opened ahead, and have carried no request.
	aheadPool
)

// Attempt has the route, the limits and the state for sending one request through one proxy.
type Attempt struct {
	Route
	// ConnectTimeout bounds all steps before the request is sent.
	ConnectTimeout time.Duration
	// ResponseTimeout bounds the wait for the response's head, unless it is 0.
	ResponseTimeout time.Duration
	// Reuse allows the use of an idle connection.
	Reuse bool
	// Spare allows the use of a connection to the proxy that was opened in advance. There must be
	// time to connect again in case that connection is dead.
	Spare bool
	// Filter allows fetching a missing intermediate certificate, after which the connect timeout
	// starts again. If Filter is nil, only intermediates that are known already are used.
	Filter Filter
	// Form may differ from ClientsForm only for an http:// URL and an HTTP proxy. For Plain, the
	// request's Target must be an absolute URL.
	Form Form

	// Connected, unless it is nil, is called right before the request is sent, and when a tunnel is
	// open. It may abort the request with Stream.Cut.
	Connected func()
	// TakeFrom is the pool whose connections the attempt may reuse.
	TakeFrom Pool
	// KeepIn is the pool that gets the attempt's connection. It may be set until the body is
	// closed.
	KeepIn Pool
	// Reused is set by RoundTrip. It says that the connection was idle, so that the site may have
	// closed it. Unless OpenedAhead is set, it has carried an earlier request.
	Reused bool
	// OpenedAhead is set by RoundTrip. It says that the connection is from Opener.OpenAhead.
	OpenedAhead bool
	// MadeRoom is set if unused connections were closed because the proxy may have refused this
	// request for lack of room.
	MadeRoom    bool
	Persistence Persistence
	// ExpectsRefusal says that the proxy probably forbids the destination, so that a refused tunnel
	// is no reason to close unused connections and to connect again.
	ExpectsRefusal bool
	// HiddenSend is set by package send. It says that the site may have got the request once more
	// than the response or the fault shows, because both forms were tried.
	HiddenSend bool

	idle *idleConnections
	key  idleKey
	// mirror is the client's handshake if the site sees a copy of it, and otherwise nil.
	mirror *message.Mirror
	// unshared says that an HTTP/2 connection is opened for this request alone, and closed after it.
	unshared bool
	// opened is when the attempt last began to open a connection.
	opened   time.Time
	progress Progress
	// slot is the attempt's share of a browser's limit on HTTP/1.1 connections to a site. It is nil
	// unless the attempt currently counts against that limit.
	slot *slot
	// account tracks the connections of the vendor account behind the proxy's list. It is nil until
	// the attempt opens a connection to an entry of a list.
	account  *account
	refusals refusals
}

// IsFirstUse reports whether the attempt's connection has carried no earlier request.
func (a *Attempt) IsFirstUse() bool { return !a.Reused || a.OpenedAhead }
