package forwardproxy

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const maxNameBytes = 254 // the 253 bytes of a DNS name and a trailing dot

// The texts of these errors are sent to the client. None of them repeats the client's input.
var (
	errConnectTarget  = errors.New("CONNECT needs host:port with a port from 1 to 65535")
	errConnectContent = errors.New("CONNECT takes no content")
	errNotAbsolute    = errors.New("this is a forward proxy: send an absolute http:// URL or use CONNECT")
	errScheme         = errors.New("only http and ws URLs are forwarded: use CONNECT for https and wss")
	errUserinfo       = errors.New("the URL must not contain credentials")
	errFragment       = errors.New("the URL must not contain a fragment")
	errHostPort       = errors.New("the URL needs a valid host and a port from 1 to 65535")
)

// target is a URL in absolute form, taken apart without decoding anything.
type target struct {
	message.Destination
	// authority is the value for the Host field.
	authority string
	// path is the request target as it is sent to the destination: the path with its query, or "*".
	path string
}

func parseTarget(method, uri string) (t target, err error) {
	scheme, rest, absolute := strings.Cut(uri, "://")
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	t.authority, t.path = strings.TrimSuffix(rest[:end], ":"), rest[end:]

	isWebSocket := absolute && strings.EqualFold(scheme, "ws")
	var ok bool
	switch t.Destination, ok = destination(rest[:end], "80"); {
	case uri[0] == '/', !strings.Contains(uri, ":"):
		return t, errNotAbsolute
	case absolute && !isWebSocket && !strings.EqualFold(scheme, "http"):
		return t, errScheme
	case strings.Contains(t.authority, "@"):
		return t, errUserinfo
	case strings.Contains(uri, "#"):
		return t, errFragment
	case !ok:
		return t, errHostPort
	case t.path == "" && method == http.MethodOptions: // an empty path means "*" here (RFC 9112, section 3.2.4)
		t.path = "*"
	case t.path == "" || t.path[0] == '?':
		t.path = "/" + t.path
	}

	if isWebSocket { // Most proxies pass an upgrade on only inside a tunnel.
		t.Inside = message.PlainTunnel
	}
	return t, nil
}

// ParseHost checks a name or an address without a port, and returns it without brackets.
func ParseHost(host string) (string, bool) {
	d, ok := destination(host+":1", "")
	return d.Host, ok
}

// sameAs reports whether host, the value of a Host field, names the same host and port as t.
func (t *target) sameAs(host string) bool {
	d, ok := destination(host, "80")
	return ok && strings.EqualFold(d.Address, t.Address)
}

// destination splits and checks host[:port]. An absent or empty port means
// the default; without a default it is an error.
func destination(authority, defaultPort string) (message.Destination, bool) {
	var host, rest string
	bracketed := strings.HasPrefix(authority, "[")
	if bracketed {
		inner, after, found := strings.Cut(authority[1:], "]")
		if !found {
			return message.Destination{}, false
		}
		host, rest = inner, after
	} else if i := strings.IndexByte(authority, ':'); i >= 0 {
		host, rest = authority[:i], authority[i:]
	} else {
		host = authority
	}

	port := strings.TrimPrefix(rest, ":")
	if rest != "" && port == rest {
		return message.Destination{}, false
	}
	if port == "" {
		port = defaultPort
	}

	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || !validHost(host, bracketed) {
		return message.Destination{}, false
	}

	// The result's Host is a substring of address and not of the request, so that a tunnel does not
	// keep the whole request head in memory.
	address := net.JoinHostPort(host, strconv.FormatUint(n, 10))
	return message.Destination{Host: strings.TrimPrefix(address, "[")[:len(host)], Address: address}, true
}

// validHost accepts an IPv6 address in brackets and without a zone. Any other host, whether a name
// or an IPv4 address, must consist of the characters that real names use. Spellings such as 127.1
// count as names here, and the address to which they resolve is checked when it is dialled.
func validHost(host string, bracketed bool) bool {
	if bracketed {
		addr, err := netip.ParseAddr(host)
		return err == nil && addr.Is6() && addr.Zone() == ""
	}
	if host == "" || len(host) > maxNameBytes {
		return false
	}

	for i := range len(host) {
		if !isNameByte(host[i]) {
			return false
		}
	}
	return true
}

func isNameByte(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '.' || c == '_'
}
