package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// patience is Scrapy's default timeout.
const patience = 180 * time.Second

// route leads through the gateway to one site.
type route struct {
	gateway, authorization, site string
	tls                          *tls.Config
}

// crawler has one keep-alive connection. It is not net/http's client, because that repeats a request whose connection was closed.
type crawler struct {
	route
	conn *tls.Conn
	in   *bufio.Reader
}

// fetch asks for a page once, and reports whether it arrived. A page of the demo's site is an address.
func (c *crawler) fetch(ctx context.Context, path string) bool {
	status, body := c.ask(ctx, path)
	_, err := netip.ParseAddr(string(body))
	return status == http.StatusOK && err == nil
}

// ask returns the status 0 if the connection fails.
func (c *crawler) ask(ctx context.Context, path string) (status int, body []byte) {
	status, body, err := c.get(ctx, path)
	if err != nil {
		if ctx.Err() == nil {
			harness.Note("lost %s%s: %v", c.site, path, err)
		}
		c.disconnect()
		return 0, nil
	}
	return status, body
}

func (c *crawler) get(ctx context.Context, path string) (status int, body []byte, err error) {
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return 0, nil, err
		}
	}
	conn := c.conn
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return 0, nil, err
	}
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: bench\r\n\r\n", path, c.site); err != nil {
		return 0, nil, err
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return 0, nil, err
	}
	body, err = io.ReadAll(resp.Body)
	err = errors.Join(err, resp.Body.Close())
	if resp.Close {
		c.disconnect()
	}
	return resp.StatusCode, body, err
}

func (c *crawler) connect(ctx context.Context) error {
	tunnel, err := harness.Dial(ctx, c.gateway)
	if err != nil {
		return err
	}
	c.conn = tls.Client(tunnel, c.tls)
	c.in = bufio.NewReader(c.conn)
	return tunnel.Tunnel(c.site, c.authorization)
}

func (c *crawler) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}
