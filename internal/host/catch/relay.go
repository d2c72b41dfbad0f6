package catch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// openingTimeout ends the wait for a client whose server speaks first. A browser can also be silent
// for seconds on a connection that it has opened ahead.
const openingTimeout = 10 * time.Second

const dialTimeout = 10 * time.Second

// relay serves a client that wanted to connect to an address, and blocks until that connection has ended.
func (c *Catcher) relay(ctx context.Context, client *wire.Conn, caught connection) error {
	r, to := caught.routes, caught.to
	_ = client.SetReadDeadline(wire.Deadline(openingTimeout))
	o := readOpening(client, to.Port())
	_ = client.SetReadDeadline(time.Time{})
	if len(client.Buffered()) == 0 && client.PeerClosed() { // It has only tested the port.
		return nil
	}

	address := net.JoinHostPort(cmp.Or(o.host, to.Addr().String()), strconv.Itoa(int(to.Port())))
	var peer *wire.Conn
	var err error
	switch {
	// The crawler's own proxy is reached directly, as it is on any other port. An exit would
	// otherwise see its password.
	case o.isForProxy, r.isDirect(address):
		peer, err = dialDirectly(ctx, to, address)
	case c.hasEnded.Load() && r.gateway.String() == c.routes.Load().gateway.String():
		err = errors.New("the run has ended")
	default:
		c.hosts.noteSite(to.Addr())
		peer, err = r.openTunnel(ctx, address)
	}

	if rejected, ok := errors.AsType[*through.RejectedError](err); ok && o.isHTTP {
		fmt.Fprintf(client, "HTTP/1.1 %d %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", rejected.Status, rejected.Code)
		if rejected.Code == gatewayapi.CodeUpstreamRefused {
			err = fmt.Errorf("%w; if the proxy allows no tunnel to that port, pass --inspect", err)
		}
	} else if err != nil {
		client.Reset()
	}
	if err != nil {
		return fmt.Errorf("the connection to %s has failed: %w", address, err)
	}

	defer peer.Cut()
	var directions sync.WaitGroup
	directions.Go(func() { pass(peer, client) })
	pass(client, peer)
	directions.Wait()
	return nil
}

// dialDirectly tries the address that the client has chosen, and then the name. The client cannot
// try its next address itself, such as IPv4 after IPv6, because its connect has succeeded.
func dialDirectly(ctx context.Context, chosen netip.AddrPort, address string) (*wire.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", chosen.String())
	if err != nil && address != chosen.String() {
		conn, err = dialer.DialContext(ctx, "tcp", address)
	}
	if err != nil {
		return nil, err
	}
	return wire.New(conn), nil
}

// openTunnel returns a *through.RejectedError if the gateway does not open the tunnel.
func (r routes) openTunnel(ctx context.Context, address string) (*wire.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", proxyenv.AddressOf(r.gateway))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	gateway := wire.New(conn)
	var response http1.Head
	if _, err = gateway.Write(through.ConnectRequest(address, r.gateway.User)); err == nil {
		err = response.ReadResponse(gateway, http.MethodConnect, maxHeadBytes)
	}
	if err == nil && response.Status != http.StatusOK {
		err = &through.RejectedError{Status: response.Status, Code: response.Reason}
	}
	if err != nil {
		gateway.Cut()
		return nil, err
	}
	return gateway, nil
}

// pass copies one direction. It passes on how that has ended, so that a cut body does not look whole.
func pass(to, from *wire.Conn) {
	switch err := wire.Copy(to, from, wire.All, unmetered{}); {
	case err == nil:
		to.CloseWrite()
	case !wire.IsWriteError(err):
		to.Reset()
	}
	// After a write error, the other direction still delivers what has arrived, and then fails too.
}

type unmetered struct{}

// Moved implements wire.Meter.
func (unmetered) Moved(int) {}
