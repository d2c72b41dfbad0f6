package forwardproxy

import (
	"errors"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// The types of TLS records lie in this range. Servers skip some types of record before a
// ClientHello, so every type counts as the beginning of TLS.
const (
	firstRecordType = 20
	lastRecordType  = 24
)

var errDenied = errors.New("the TLS server name is not allowed")

// accessDenied is a fatal TLS alert.
var accessDenied = []byte{21, 3, 3, 0, 2, 2, 49}

// pumpAfterHello forwards the client's data only after the route has accepted the client's TLS
// server name. The other direction runs meanwhile, because a server may speak first. The idle watch
// bounds the wait.
func (c *conn) pumpAfterHello(hop *wire.Conn) {
	switch err := c.checkHello(); {
	case err == nil:
		go c.pump(hop, c.Conn, (*tunnelUp)(c)) // a new goroutine has a small stack; see tunnel
	case errors.Is(err, io.EOF):
		c.endDirection(hop, c.Conn, nil)
	default:
		c.endDirection(hop, c.Conn, err)
	}
}

// checkHello returns nil if the client's bytes may pass. Data that is not TLS has no server name,
// and always passes.
func (c *conn) checkHello() error {
	first, err := c.Peek(1)
	if err != nil || first[0] < firstRecordType || first[0] > lastRecordType {
		return err
	}

	name, err := wire.ServerName(c.Conn)
	switch {
	case err == nil && name == "":
		// There is no server name to check, so only the tunnel's destination says which site is meant.
		return nil
	case err != nil && (c.Left() || c.Aborted() != nil):
		return err
	}

	if f := c.route.CheckServerName(name); f != nil {
		c.denyHandshake(f)
		return errDenied
	}
	return nil
}

// denyHandshake tells a client that has begun a TLS handshake that it may not go on.
func (c *conn) denyHandshake(f *message.Failure) {
	c.answered(f.Status, f)
	_ = c.SetWriteDeadline(wire.Deadline(answerTime))
	// Bypass the buffered connection, to which the other direction may be writing.
	_, _ = c.Conn.Conn.Write(accessDenied)
}
