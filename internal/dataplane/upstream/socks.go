package upstream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// These are the errors that Tunnel returns only for SOCKS5 proxies.
var (
	ErrNotSOCKS = errors.New("the response is not valid SOCKS5")
	ErrTooLong  = errors.New("SOCKS5 allows at most 255 bytes for a user name, password or host name")
	// ErrEmptyPassword accompanies ErrAuth or io.EOF. RFC 1929 requires a password, but an empty
	// password is sent as it is: some vendors take only an API key as the user name, and a server
	// that compares passwords would reject a substitute.
	ErrEmptyPassword = errors.New("the password is empty, which a strict SOCKS5 server rejects")
)

// These are the protocol values of SOCKS5 (RFC 1928 and RFC 1929). golang.org/x/net/proxy is not
// used because its errors can be told apart only by their text.
const (
	socksVersion              = 5
	authVersion               = 1
	methodNone                = 0
	methodPassword            = 2
	methodRejected            = 0xff
	replyGeneralFailure       = 1
	commandConnect            = 1
	addressIPv4         uint8 = 1
	addressName         uint8 = 3
	addressIPv6         uint8 = 4
)

var socksReplies = map[byte]RefusedError{
	1: {Status: http.StatusBadGateway, Reply: "general failure"},
	2: {Status: http.StatusForbidden, Reply: "connection not allowed"},
	3: {Status: http.StatusBadGateway, Reply: "network unreachable"},
	4: {Status: http.StatusBadGateway, Reply: "host unreachable"},
	5: {Status: http.StatusBadGateway, Reply: "connection refused"},
	6: {Status: http.StatusGatewayTimeout, Reply: "TTL expired"},
	7: {Status: http.StatusBadGateway, Reply: "command not supported"},
	8: {Status: http.StatusBadGateway, Reply: "address type not supported"},
}

// Login does the part of Tunnel that does not depend on the destination, which is nothing unless p
// speaks SOCKS5. It blocks and fails like Tunnel.
func Login(c *wire.Conn, p *proxyspec.Proxy) error {
	if p.Scheme != proxyspec.SOCKS5 {
		return nil
	}
	return explainSOCKS(p, socksLogin(c, p))
}

// TunnelAfterLogin does the part of Tunnel that remains after Login, in one round trip.
func TunnelAfterLogin(c *wire.Conn, p *proxyspec.Proxy, address, fields string) error {
	if p.Scheme != proxyspec.SOCKS5 {
		return Tunnel(c, p, address, fields)
	}
	return explainSOCKS(p, socksRequest(c, address))
}

func socksTunnel(c *wire.Conn, p *proxyspec.Proxy, address string) error {
	if err := socksLogin(c, p); err != nil {
		return err
	}
	return socksRequest(c, address)
}

func socksRequest(c *wire.Conn, address string) error {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}

	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return err
	}
	if len(host) > 255 {
		return ErrTooLong
	}

	request := []byte{socksVersion, commandConnect, 0}
	switch ip, err := netip.ParseAddr(host); {
	case err != nil:
		request = appendCounted(append(request, addressName), host)
	case ip.Is4():
		request = append(append(request, addressIPv4), ip.AsSlice()...)
	default:
		request = append(append(request, addressIPv6), ip.AsSlice()...)
	}

	version, reply, err := ask(c, binary.BigEndian.AppendUint16(request, uint16(port)))
	switch refused, known := socksReplies[reply]; {
	case err != nil:
		return err
	case version != socksVersion, reply != 0 && !known:
		return ErrNotSOCKS
	case known:
		return &refused
	}
	return skipBoundAddress(c)
}

func socksLogin(c *wire.Conn, p *proxyspec.Proxy) error {
	if max(len(p.Username), len(p.Password)) > 255 {
		return ErrTooLong
	}

	greeting := []byte{socksVersion, 1, methodNone}
	if p.Username != "" {
		// Offer the password method first. A server that accepts both methods takes the first, and
		// vendors select the exit by the user name.
		greeting = []byte{socksVersion, 2, methodPassword, methodNone}
	}

	version, method, err := ask(c, greeting)
	switch {
	case err != nil:
		return err
	case version != socksVersion:
		return ErrNotSOCKS
	case method == methodNone:
		return nil
	case method == methodRejected, method == methodPassword && p.Username == "":
		return ErrAuth
	case method != methodPassword:
		return ErrNotSOCKS
	}

	_, status, err := ask(c, appendCounted(appendCounted([]byte{authVersion}, p.Username), p.Password))
	if err == nil && status != 0 {
		err = ErrAuth
	}
	if p.Password == "" && (errors.Is(err, ErrAuth) || errors.Is(err, io.EOF)) {
		return fmt.Errorf("%w, and %w", err, ErrEmptyPassword)
	}
	return err
}

func appendCounted(b []byte, s string) []byte {
	return append(append(b, byte(len(s))), s...) //nolint:gosec // the callers check the length
}

// ask sends a message and reads the first two bytes of the reply.
func ask(c *wire.Conn, message []byte) (first, second byte, err error) {
	if _, err := c.Write(message); err != nil {
		return 0, 0, err
	}

	b, err := c.Peek(2)
	if err != nil {
		return 0, 0, err
	}
	defer c.Discard(2)
	return b[0], b[1], nil
}

// skipBoundAddress reads the rest of a successful reply: a reserved byte, an address and a port.
func skipBoundAddress(c *wire.Conn) error {
	b, err := c.Peek(3)
	if err != nil {
		return err
	}

	n := 4
	switch b[1] {
	case addressIPv4:
		n += 4
	case addressIPv6:
		n += 16
	case addressName:
		n += 1 + int(b[2])
	default:
		return ErrNotSOCKS
	}

	if _, err := c.Peek(n); err != nil {
		return err
	}
	c.Discard(n)
	return nil
}
