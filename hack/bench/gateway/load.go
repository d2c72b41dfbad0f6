package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	clients = 16
	page    = 2 << 10
)

// uninspectedWorkload returns how many connections, requests or MiB it has completed.
type uninspectedWorkload func(context.Context, client) (int, error)

func newTunnels(ctx context.Context, c client) (int, error) {
	const each = 150
	return clients * each, harness.Each(ctx, clients*each, clients, func(int) error { return c.fetchInTunnel(ctx, page) })
}

func plainRequests(ctx context.Context, c client) (int, error) {
	const each = 500
	return clients * each, harness.Each(ctx, clients, clients, func(int) error { return c.fetchPlain(ctx, each, func(int) string { return c.authorization }) })
}

func bulkTransfers(ctx context.Context, c client) (int, error) {
	const tunnels, mib = 4, 256
	return tunnels * mib, harness.Each(ctx, tunnels, tunnels, func(int) error { return c.fetchInTunnel(ctx, mib<<20) })
}

type client struct {
	proxy, site, authorization string
	// siteCertificate is set if the site speaks TLS, which the proxy must then inspect.
	siteCertificate []byte
}

// fetch requests a body of size bytes. prefix is put before the path, and fields are added to the
// header.
func (c client) fetch(conn *harness.Conn, prefix, fields string, size int) error {
	request := fmt.Appendf(nil, "GET %s/%d HTTP/1.1\r\nHost: %s\r\n%s\r\n", prefix, size, c.site, fields)
	resp, err := conn.Send(request, http.StatusOK) //nolint:bodyclose // it is read to its end
	if err != nil {
		return err
	}
	if resp.ContentLength != int64(size) {
		return fmt.Errorf("got %d bytes, want %d", resp.ContentLength, size)
	}

	for buffer := make([]byte, min(size, 1<<20)); size > 0 && err == nil; size -= len(buffer) {
		_, err = io.ReadFull(resp.Body, buffer)
	}
	return err
}

// tunnel opens a tunnel and fetches size bytes through it.
func (c client) tunnel(ctx context.Context, size int) (*harness.Conn, error) {
	conn, err := harness.Dial(ctx, c.proxy)
	if err != nil {
		return nil, err
	}

	err = conn.Tunnel(c.site, c.authorization)
	if err == nil && c.siteCertificate != nil {
		err = c.handshake(ctx, conn)
	}
	if err == nil {
		err = c.fetch(conn, "", "", size)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func (c client) fetchInTunnel(ctx context.Context, size int) error {
	conn, err := c.tunnel(ctx, size)
	if err != nil {
		return err
	}
	return conn.Close()
}

// fetchPlain fetches n pages over one connection, without a tunnel.
func (c client) fetchPlain(ctx context.Context, n int, authorization func(i int) string) error {
	conn, err := harness.Dial(ctx, c.proxy)
	if err != nil {
		return err
	}

	for i := 0; i < n && err == nil; i++ {
		err = c.fetch(conn, "http://"+c.site, authorization(i), page)
	}
	return errors.Join(err, conn.Close())
}
