// Package clientevent names the steps in a client's use of a proxy. The front end of a gateway
// reports them, and epx run finds a crawler's mistakes in their counts.
package clientevent

// Event is a step in a client's use of the proxy, such as authenticating or starting a request. The
// event does not identify the client, but the Route that observes it knows the client.
type Event uint8

// These constants are the values of Event. A gateway sends their numbers to the command epx run, so
// a new event must be added at the end.
const (
	// SentNoCredentials says that a client has sent no credentials. That is normal for a client
	// that sends them only after a 407.
	SentNoCredentials Event = iota
	// SentWrongCredentials says that a client has sent a wrong password or a malformed user name.
	SentWrongCredentials
	Authenticated
	// OpenedOpaqueTunnel says that a client has opened a tunnel to a port other than 80, and that
	// the client's Route has not asked to inspect the tunnel.
	OpenedOpaqueTunnel
	// LeftAfterCertificate says that a client has ended an inspected TLS connection before its
	// first request. Some clients verify the certificate only after the handshake, but browsers
	// also open connections that they never use.
	LeftAfterCertificate
	AcceptedCertificate
	// BeganRequest says that a request or an uninspected tunnel has begun. GotPage or GotError
	// follows once the head of its response is known.
	BeganRequest
	GotPage
	GotError
	// MetConnectionLimit says that a connection or a request was rejected before it got a Route,
	// because of a limit on connections or streams, or for lack of memory.
	MetConnectionLimit
	// FoundUnavailable says that a connection or a request has found the proxy not ready, or has
	// not reached the proxy.
	FoundUnavailable
	// SentBadHead says that the head of a request was too large, or malformed inside an inspected TLS tunnel.
	// Outside of one, malformed bytes may come from any program.
	SentBadHead
	// NumEvents is the number of events.
	NumEvents
)
