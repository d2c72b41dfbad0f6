package forwardproxy

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// DialFunc opens a connection to address ("host:port"); network is "tcp". It
// must return soon after ctx ends. An error that matches
// [ErrDestinationRefused] is answered with 403.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// AuthorizeFunc decides on a client's credentials; ok is false when there were
// none or they were malformed, and both strings are empty then. It is called
// once per request, concurrently, and must not block.
type AuthorizeFunc func(username, password string, ok bool) bool

// Defaults of the limits in [Config].
const (
	DefaultMaxHeaderBytes = 64 << 10
	DefaultHeaderTimeout  = 10 * time.Second
	DefaultIdleTimeout    = 60 * time.Second
	DefaultDialTimeout    = 10 * time.Second
	DefaultMaxConnections = 1024
)

// These constants are the inclusive bounds of the limits in [Config].
const (
	minHeaderBytes   = 8 << 10
	maxHeaderBytes   = 1 << 20
	minHeaderTimeout = 50 * time.Millisecond
	maxHeaderTimeout = 5 * time.Minute
	minIdleTimeout   = 50 * time.Millisecond
	maxIdleTimeout   = 24 * time.Hour
	minDialTimeout   = 50 * time.Millisecond
	maxDialTimeout   = 5 * time.Minute
	minConnections   = 1
	maxConnectionCap = 1 << 16
)

// Config is what a [Server] needs. Its zero value is usable: every client is served, and can reach
// only public addresses, within the default limits. A limit of 0 means its default.
type Config struct {
	// Backend, if set, is used instead of Dial, Authorize and DialTimeout.
	Backend Backend
	// Name appears in Proxy-Status and as the realm. It defaults to egress-proxy.
	Name string
	// CodeAsReason sends a failure's code as the HTTP reason phrase, because the reason phrase is
	// all that most clients show of a rejected CONNECT.
	CodeAsReason bool
	// SOCKS5 also serves SOCKS5 clients that send a user name and password.
	SOCKS5 bool

	// Dial reaches destinations; nil means [NewDialer] with the zero
	// [DestinationPolicy] and no exit address.
	Dial DialFunc
	// Authorize checks Proxy-Authorization; nil means no authentication.
	Authorize AuthorizeFunc
	// AllowClients are the addresses that may connect; empty means any. Other clients get a 403,
	// and their requests are not read.
	AllowClients []netip.Prefix

	// MaxHeaderBytes bounds the request line and header fields of one request, 8 KiB to 1 MiB. A
	// larger head is answered with 431.
	MaxHeaderBytes int
	// HeaderTimeout bounds how long a client may take to send the request line and header fields,
	// 50ms to 5m.
	HeaderTimeout time.Duration
	// IdleTimeout closes a tunnel, a forwarded exchange or a kept-alive
	// connection on which nothing moved in either direction for that long,
	// 50ms to 24h.
	IdleTimeout time.Duration
	// HalfClosedTimeout replaces IdleTimeout once the destination has closed its half of a tunnel;
	// 0 changes nothing. Clients with connection pools notice the close only at their next use.
	HalfClosedTimeout time.Duration
	// DialTimeout bounds name resolution and connecting together, 50ms to 5m.
	DialTimeout time.Duration
	// MaxConnections bounds client connections, tunnels included, 1 to 65536. A further connection
	// gets a 503 at once instead of waiting, so that a crawler can go on with another proxy.
	MaxConnections int
	// Overloaded, if set, replaces the 503 response to a connection beyond MaxConnections.
	Overloaded *message.Failure
	// MaxAnonymous bounds the connections that have not authenticated yet; 0 means no separate
	// bound.
	MaxAnonymous int
	// DisplaceIdle says whether, at MaxConnections, a connection that is between two requests is
	// closed to make room for a new connection. Nil means never.
	DisplaceIdle func() bool

	// Clock measures idle time and durations; nil means the real clock. Network deadlines always
	// use real time, because the kernel has no other clock.
	Clock clock.WithDelayedExecution
	// Log gets one V(1) line per request; the zero value discards.
	Log logr.Logger
	// Observe is called for each response, with nil unless the proxy itself failed the request. It
	// must not block.
	Observe func(*message.Failure)
	// OnEvent is called concurrently for each Event, unless it is nil. It must not block.
	OnEvent func(clientevent.Event)
}

// withDefaults fills in what is unset and checks the rest.
func (c Config) withDefaults() (Config, error) {
	c.MaxHeaderBytes = orDefault(c.MaxHeaderBytes, DefaultMaxHeaderBytes)
	c.HeaderTimeout = orDefault(c.HeaderTimeout, DefaultHeaderTimeout)
	c.IdleTimeout = orDefault(c.IdleTimeout, DefaultIdleTimeout)
	c.DialTimeout = orDefault(c.DialTimeout, DefaultDialTimeout)
	c.MaxConnections = orDefault(c.MaxConnections, DefaultMaxConnections)
	c.Name, c.Overloaded = cmp.Or(c.Name, "egress-proxy"), cmp.Or(c.Overloaded, tooManyClients)
	if c.Observe == nil {
		c.Observe = func(*message.Failure) {}
	}
	if c.OnEvent == nil {
		c.OnEvent = func(clientevent.Event) {}
	}
	if c.Clock == nil {
		c.Clock = clock.RealClock{}
	}

	for _, err := range []error{
		within("MaxHeaderBytes", c.MaxHeaderBytes, minHeaderBytes, maxHeaderBytes),
		within("HeaderTimeout", c.HeaderTimeout, minHeaderTimeout, maxHeaderTimeout),
		within("IdleTimeout", c.IdleTimeout, minIdleTimeout, maxIdleTimeout),
		within("DialTimeout", c.DialTimeout, minDialTimeout, maxDialTimeout),
		within("MaxConnections", c.MaxConnections, minConnections, maxConnectionCap),
		validPrefixes("AllowClients", c.AllowClients),
	} {
		if err != nil {
			return Config{}, err
		}
	}

	if c.Dial == nil {
		c.Dial = NewDialer(DestinationPolicy{}, netip.Addr{}, c.DialTimeout)
	}
	return c, nil
}

func orDefault[T int | time.Duration](value, fallback T) T {
	if value == 0 {
		return fallback
	}
	return value
}

func within[T int | time.Duration](field string, value, low, high T) error {
	if value < low || value > high {
		return fmt.Errorf("%s: %v is not within %v and %v", field, value, low, high)
	}
	return nil
}

func validPrefixes(field string, prefixes []netip.Prefix) error {
	for i, p := range prefixes {
		if !p.IsValid() {
			return fmt.Errorf("%s[%d]: %v is not a CIDR", field, i, p)
		}
	}
	return nil
}
