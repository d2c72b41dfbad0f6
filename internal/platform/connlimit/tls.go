package connlimit

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
)

// Reasons for a failed TLS handshake, as passed to Options.HandshakeFailed.
const (
	// HandshakeNotTLS means that the client sent something other than TLS, usually plain HTTP.
	HandshakeNotTLS = "not_tls"
	// HandshakeRejected means that the client aborted the handshake with an alert, usually because
	// it does not trust the certificate.
	HandshakeRejected = "rejected_by_client"
	// HandshakeTimeout means that the handshake did not finish within the server's timeout for
	// reading a request header.
	HandshakeTimeout = "timeout"
	// HandshakeOther covers all other failures, such as no common version or cipher, invalid data,
	// or a broken connection.
	HandshakeOther = "other"
)

// HandshakeReasons returns all reasons that Options.HandshakeFailed can receive.
func HandshakeReasons() []string {
	return []string{HandshakeNotTLS, HandshakeRejected, HandshakeTimeout, HandshakeOther}
}

// plainAnswer is the response to a client that sends plain HTTP to a TLS listener.
const plainAnswer = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis server speaks HTTPS only.\n"

// secure wraps l in a TLS listener, unless config is nil. TLS sits below Conn, so that Conn counts
// header lines in the decrypted bytes. The handshake runs during the first read of a request, under
// that read's deadline. HTTP/2 is not offered, because it would multiplex many requests on one
// connection, and the limits count connections.
func secure(l net.Listener, config *tls.Config) net.Listener {
	if config == nil {
		return l
	}
	config = config.Clone()
	config.NextProtos = []string{"http/1.1"}
	config.MinVersion = max(config.MinVersion, tls.VersionTLS12)
	return tls.NewListener(l, config)
}

// Encrypted reports whether the connection uses TLS. http.Request.TLS does not show that, because
// net/http sees only the Conn that wraps the TLS connection.
func (p *Conn) Encrypted() bool {
	if p == nil {
		return false
	}
	_, ok := p.Conn.(*tls.Conn)
	return ok
}

// cut closes p without sending a TLS close_notify alert, which could block for 5 s if the peer is
// not reading.
func (p *Conn) cut() error {
	if secured, ok := p.Conn.(*tls.Conn); ok {
		_ = secured.NetConn().Close()
	}
	return p.Close()
}

// handshakeFailed reports a TLS handshake that failed with err, at most once per connection. It
// ignores a client that disconnects without sending anything, as a load balancer's port check does,
// and a connection that the Listener itself has evicted.
func (p *Conn) handshakeFailed(err error) {
	secured, ok := p.Conn.(*tls.Conn)
	if !ok || p.served.Load() || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || p.told.Swap(true) {
		return
	}

	reason := HandshakeOther
	var header tls.RecordHeaderError
	var op *net.OpError
	switch {
	case errors.As(err, &header):
		reason = HandshakeNotTLS
		if header.Conn != nil {
			_, _ = io.WriteString(header.Conn, plainAnswer)
		}
	case errors.As(err, &op) && op.Op == "remote error":
		reason = HandshakeRejected
	case errors.Is(err, os.ErrDeadlineExceeded):
		reason = HandshakeTimeout
	}

	if p.listener.o.HandshakeFailed != nil {
		p.listener.o.HandshakeFailed(secured.RemoteAddr(), reason, err)
	}
}
