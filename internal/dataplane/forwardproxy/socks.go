package forwardproxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// These are the protocol values of SOCKS5 (RFC 1928) and its password authentication (RFC 1929).
const (
	socksVersion     = 5
	socksAuthVersion = 1
	socksPassword    = 2
	socksNoMethod    = 0xff
	socksConnect     = 1
	socksIPv4        = 1
	socksName        = 3
	socksIPv6        = 4

	socksSucceeded   = 0
	socksFailed      = 1
	socksNotAllowed  = 2
	socksUnreachable = 4
	socksTimedOut    = 6
	socksBadCommand  = 7
	socksBadAddress  = 8
)

var errSOCKS = errors.New("the SOCKS5 request is malformed or is not CONNECT")

// socksReader reads the messages of a client. After the first error it returns zeros.
type socksReader struct {
	*conn
	err error
}

func (r *socksReader) bytes(n int) []byte {
	out := make([]byte, n)
	if r.err == nil {
		var b []byte
		b, r.err = r.Peek(n)
		r.Discard(copy(out, b))
	}
	return out
}

func (r *socksReader) counted() []byte { return r.bytes(int(r.bytes(1)[0])) }

// socks handles a SOCKS5 client, which must authenticate with a user name and password.
func (c *conn) socks() next {
	r := &socksReader{conn: c}
	r.bytes(1)
	methods := r.counted()
	if r.err != nil {
		return closeNow
	}

	c.begin("SOCKS5")
	if !bytes.Contains(methods, []byte{socksPassword}) {
		return c.refuseSOCKS(Unauthenticated, socksVersion, socksNoMethod)
	}

	_, r.err = c.Write([]byte{socksVersion, socksPassword})
	version, username, password := r.bytes(1)[0], r.counted(), r.counted()
	if r.err != nil {
		return closeNow
	}

	f := c.authenticate(string(username), string(password), version == socksAuthVersion)
	if f != nil && f.Status < http.StatusInternalServerError {
		return c.refuseSOCKS(f, socksAuthVersion, socksFailed)
	}

	_, r.err = c.Write([]byte{socksAuthVersion, socksSucceeded})
	d, reply := r.request()
	var then next
	switch {
	case r.err != nil:
		return closeNow
	case reply != socksSucceeded:
		return c.refuseSOCKS(badRequest(errSOCKS), socksReply(reply)...)
	case f == nil:
		c.rec.destination = d.Address
		c.clearDeadline()
		_, then, f = c.open(d)
	}

	if f != nil {
		return c.refuseSOCKS(f, socksReply(replyFor(f))...)
	}

	c.answered(http.StatusOK, nil)
	if _, err := c.Write(socksReply(socksSucceeded)); err != nil {
		return closeNow
	}
	return then
}

func (r *socksReader) request() (d message.Destination, reply byte) {
	head := r.bytes(4)
	var host string
	switch head[3] {
	case socksIPv4:
		host = netip.AddrFrom4([4]byte(r.bytes(4))).String()
	case socksIPv6:
		host = netip.AddrFrom16([16]byte(r.bytes(16))).Unmap().String()
	case socksName:
		host = string(r.counted())
	default:
		return d, socksBadAddress
	}

	d, ok := destination(net.JoinHostPort(host, strconv.Itoa(int(binary.BigEndian.Uint16(r.bytes(2))))), "")
	switch {
	case head[0] != socksVersion, head[1] != socksConnect:
		return d, socksBadCommand
	case !ok:
		return d, socksBadAddress
	}
	return d, socksSucceeded
}

func replyFor(f *message.Failure) byte {
	switch f.Status {
	case http.StatusForbidden:
		return socksNotAllowed
	case http.StatusBadGateway:
		return socksUnreachable
	case http.StatusGatewayTimeout:
		return socksTimedOut
	}
	return socksFailed
}

// socksReply returns a SOCKS5 reply with the given code. It leaves the bound address zero, because
// that address would reveal the proxy's own network.
func socksReply(code byte) []byte { return []byte{socksVersion, code, 0, socksIPv4, 0, 0, 0, 0, 0, 0} }

func (c *conn) refuseSOCKS(f *message.Failure, reply ...byte) next {
	c.answered(f.Status, f)
	c.finish()
	_, _ = c.Write(reply)
	return closeGently
}
