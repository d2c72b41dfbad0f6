// Package demovendor is a mock of a rotating vendor, for epx up --demo, tests and benchmarks. It has one
// endpoint, reads user names of the form customer-USER[-cc-DE][-sessid-ID][-sesstime-MINUTES], and fails
// as Oxylabs does. Its exits are loopback addresses, and it reaches only loopback destinations.
package demovendor

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// The default account. The vendor reaches only what every local user can reach, so the password
// protects nothing.
const (
	Username = "demo"
	Password = "demo-password"
)

// Preset names the preset of epx create vendor that has this vendor's grammar and errors.
const Preset = "oxylabs"

// maxUsernames bounds the record of user names.
const maxUsernames = 1 << 14

// Options configure a Vendor. The zero value is usable.
type Options struct {
	// Listen defaults to a free port of 127.0.0.1.
	Listen string
	// Username is USER in the user name. It and Password default to the package's constants.
	Username, Password string
	// Certificate makes the endpoint an HTTPS proxy. Otherwise it serves HTTP and SOCKS5.
	Certificate *tls.Certificate
}

// Faults are the vendor's own error responses, which have their cause in X-Error-Description. The
// zero value has none.
type Faults struct {
	// Exhausted rejects every request with 407 and "traffic limit".
	Exhausted bool
	// NoExit selects the IDs that get 502. It is called concurrently.
	NoExit func(id string) bool
	// Restricted is a host, without a port, that gets 403 and "restricted target".
	Restricted string
}

// Vendor is a running endpoint. It is safe for concurrent use.
type Vendor struct {
	// Address is where it listens.
	Address netip.AddrPort

	username, password string
	server             *forwardproxy.Server
	exits              exits
	faults             atomic.Pointer[Faults]
	meter              meter

	mu        sync.Mutex
	usernames []string
}

// Start serves until Close is called.
func Start(ctx context.Context, o Options) (*Vendor, error) {
	v := &Vendor{username: cmp.Or(o.Username, Username), password: cmp.Or(o.Password, Password)}
	v.SetFaults(Faults{})
	var err error
	v.server, err = forwardproxy.New(forwardproxy.Config{
		Backend:        backend{v},
		Name:           "demo-vendor",
		SOCKS5:         true,
		MaxConnections: 8192,
	})
	if err != nil {
		return nil, err
	}

	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", cmp.Or(o.Listen, "127.0.0.1:0"))
	if err != nil {
		return nil, err
	}

	v.Address = netip.MustParseAddrPort(l.Addr().String())
	l = meteredListener{l, &v.meter}
	if o.Certificate != nil {
		l = tls.NewListener(l, &tls.Config{
			Certificates: []tls.Certificate{*o.Certificate},
			MinVersion:   tls.VersionTLS12,
		})
	}

	go v.server.Serve(l) //nolint:errcheck // it ends with Close
	return v, nil
}

// Close ends all connections.
func (v *Vendor) Close() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = v.server.Shutdown(now)
}

// SetFaults replaces the faults. Open tunnels are not affected.
func (v *Vendor) SetFaults(f Faults) { v.faults.Store(&f) }

// Connections returns the number of connections that have been accepted.
func (v *Vendor) Connections() int { return int(v.meter.connections.Load()) }

// Bytes returns what has been read from and written to the sockets of clients, including the
// handshakes of TLS, HTTP and SOCKS5.
func (v *Vendor) Bytes() int64 { return v.meter.bytes.Load() }

// Usernames returns the user name of each tunnel and plain request, including rejected ones, oldest
// first. Only the latest 16,384 are kept.
func (v *Vendor) Usernames() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.usernames)
}

func (v *Vendor) record(username string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.usernames = append(v.usernames, strings.Clone(username))
	if len(v.usernames) > maxUsernames {
		v.usernames = v.usernames[1:]
	}
}
