package forwardproxy

import (
	"crypto/tls"
	"slices"
	"time"
)

// helloHold is how long the reply to a ClientHello is held back if the client may be Node.js.
//
// Libraries such as https-proxy-agent send the ClientHello, and then give the socket to a request.
// Node.js 26 peeks at the socket in that moment, and fails the request with "socket hang up" if data
// is waiting (hasPendingRead in lib/internal/http/agent.js). The moment passes without a sign on the
// wire, so the proxy can only wait. It usually comes within a fraction of a millisecond, but a whole
// time slice later if the kernel preempts the client after its write.
const helloHold = 4 * time.Millisecond

// These TLS extensions are never sent by Node.js, which has no setting for them. A library that
// imitates a browser there changes only ciphers, curves and signature algorithms.
const (
	extensionStatusRequestV2   = 17 // Java
	extensionSignedTimestamps  = 18 // browsers and Go
	extensionRecordSizeLimit   = 28 // Firefox and GnuTLS
	extensionPostHandshakeAuth = 49 // curl, and Python's urllib and requests
)

func mayBeNode(hello *tls.ClientHelloInfo) bool {
	return !slices.ContainsFunc(hello.Extensions, func(extension uint16) bool {
		switch extension {
		case extensionStatusRequestV2, extensionSignedTimestamps, extensionRecordSizeLimit, extensionPostHandshakeAuth:
			return true
		}
		return false
	})
}

// holdReply blocks until the client can take the reply to its ClientHello, and returns how long it
// has blocked.
func (c *conn) holdReply(hello *tls.ClientHelloInfo) time.Duration {
	if !mayBeNode(hello) {
		return 0
	}

	clock := c.server.cfg.Clock
	began := clock.Now()
	select {
	case <-clock.After(helloHold):
	case <-c.ctx.Done():
	}
	return clock.Since(began)
}
