package forwardproxy

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Event is a step in a client's use of the proxy, such as authenticating or starting a request. The
// event does not identify the client, but the Route that observes it knows the client.
type Event uint8

// The events. A gateway sends their numbers to epx run, so a new event comes last.
const (
	// SentNoCredentials is normal for a client that sends its credentials only after a 407.
	SentNoCredentials Event = iota
	// SentWrongCredentials is for a wrong password or a malformed user name.
	SentWrongCredentials
	Authenticated
	// OpenedOpaqueTunnel is for a tunnel to a port other than 80 that its route does not inspect.
	OpenedOpaqueTunnel
	// LeftAfterCertificate says that a client has ended an inspected TLS connection before its
	// first request. Some clients verify the certificate only after the handshake, but browsers
	// also open connections that they never use.
	LeftAfterCertificate
	AcceptedCertificate
	// BeganRequest is for a request or an uninspected tunnel. GotPage or GotError follows once the
	// head of its response is known.
	BeganRequest
	GotPage
	GotError
	// MetConnectionLimit is for a connection or a request that was turned away before it got a route.
	MetConnectionLimit
	// FoundUnavailable is for a connection or a request that has found the proxy not ready, or has
	// not reached the proxy.
	FoundUnavailable
	// NumEvents is the number of events.
	NumEvents
)

// observe reports an event of the client that has been given route.
func (c *Config) observe(route Route, e Event) {
	c.OnEvent(e)
	route.Observe(e)
}

// endOf returns the event that ends a request. A 404 counts as GotPage, because a missing page is a
// normal part of a crawl.
func endOf(resp *message.Response, f *message.Failure) Event {
	if f != nil {
		return GotError
	}
	if resp.Status < http.StatusBadRequest || resp.Status == http.StatusNotFound {
		return GotPage
	}
	return GotError
}
