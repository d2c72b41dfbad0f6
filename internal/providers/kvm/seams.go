package kvm

import (
	"context"
	"net"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// Seams holds the dependencies that tests, including tests of other packages, can replace. The zero
// value replaces nothing.
type Seams struct {
	// Dial replaces the connection to a host's libvirt daemon, and Speak replaces the libvirt
	// client on that connection.
	Dial  func(HostConfig) func(ctx context.Context) (net.Conn, error)
	Speak func(HostConfig) func(net.Conn) (session.API, error)
	// Client downloads base images.
	Client *http.Client
}

// NewWithSeams is New for tests. A replaced Dial skips all checks of package dial, including host
// key verification, so production code must use New.
func NewWithSeams(opts provider.Options, s Seams) (*Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}
	return newProvider(opts, c, s), nil
}
