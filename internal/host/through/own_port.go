package through

import (
	"context"
	"net"
	"net/url"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/localpeer"
)

// OwnPort does for a gateway in this process what a Port for OwnUserWithoutPassword does for another,
// and spares each byte the second connection. It implements forwardproxy.VouchingListener.
type OwnPort struct {
	net.Listener
	user atomic.Pointer[url.Userinfo]
}

// ListenOwnPort opens a free port on loopback.
func ListenOwnPort(ctx context.Context) (*OwnPort, error) {
	// The gateway's idle timeout finds dead peers, and keep-alive probes cost system calls.
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	l, err := config.Listen(ctx, "tcp4", "127.0.0.1:0")
	return &OwnPort{Listener: l}, err
}

// Vouch sets the credentials of the clients that are part of OwnUser.
func (p *OwnPort) Vouch(user *url.Userinfo) { p.user.Store(user) }

// Credentials implements forwardproxy.VouchingListener.
func (p *OwnPort) Credentials(client net.Conn) *url.Userinfo {
	if localpeer.Check(client) != nil {
		return nil
	}
	return p.user.Load()
}
