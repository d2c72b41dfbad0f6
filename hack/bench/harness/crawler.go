package harness

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

// requestTimeout is Scrapy's default timeout.
const requestTimeout = 180 * time.Second

// UserAgent is what a Crawler sends as its name.
const UserAgent = "bench"

// Route describes how to reach one HTTPS site through a gateway.
type Route struct {
	// Gateway and Site are addresses with ports. Authorization is a line from ProxyAuthorization.
	Gateway, Authorization, Site string
	TLS                          *tls.Config
	// Log records the requests, unless it is nil.
	Log *audit.Log
}

// Crawler is an HTTP client with one keep-alive connection. It does not use net/http's client,
// because that repeats a request whose connection was closed.
type Crawler struct {
	Route
	// Cookie is sent with each request, unless it is empty.
	Cookie string
	conn   *tls.Conn
	in     *bufio.Reader
}

// Response is what a Crawler has received.
type Response struct {
	// Status is the code with its reason phrase.
	Status string
	Code   int
	Header http.Header
	Body   []byte
}

// Get asks for a path once, and blocks until it has the whole response. After an error, the next
// call opens a new connection.
func (c *Crawler) Get(ctx context.Context, path string) (Response, error) {
	resp, err := c.get(ctx, path)
	if err != nil {
		c.Disconnect()
		return Response{}, err
	}
	return resp, nil
}

func (c *Crawler) get(ctx context.Context, path string) (Response, error) {
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return Response{}, err
		}
	}

	conn := c.conn
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
		return Response{}, err
	}

	resp, err := c.exchange(path)
	if err != nil {
		return Response{}, err
	}

	body, err := io.ReadAll(resp.Body)
	err = errors.Join(err, resp.Body.Close())
	if resp.Close {
		c.Disconnect()
	}
	return Response{Status: resp.Status, Code: resp.StatusCode, Header: resp.Header, Body: body}, err
}

// exchange calls roundTrip, and records the request and its response in the Log, if there is one.
func (c *Crawler) exchange(path string) (*http.Response, error) {
	fields := "User-Agent: " + UserAgent + "\r\n"
	if c.Cookie != "" {
		fields += "Cookie: " + c.Cookie + "\r\n"
	}
	if c.Log == nil {
		return c.roundTrip(path, fields)
	}

	host, _, _ := net.SplitHostPort(c.Site)
	asked := audit.Message{Method: http.MethodGet, Host: host, URL: path, Header: http.Header{"Cookie": {c.Cookie}}}
	number := c.Log.Ask(audit.Request{Message: asked})
	resp, err := c.roundTrip(path, fields+audit.RequestField+": "+number+"\r\n")
	if err != nil {
		c.Log.Answer(number, 0, "")
		return nil, err
	}

	c.Log.Answer(number, resp.StatusCode, resp.Header.Get(audit.VisitField))
	return resp, nil
}

func (c *Crawler) roundTrip(path, fields string) (*http.Response, error) {
	if _, err := fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: %s\r\n%s\r\n", path, c.Site, fields); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.in, nil)
}

func (c *Crawler) connect(ctx context.Context) error {
	tunnel, err := Dial(ctx, c.Gateway)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = tunnel.Close() })()

	c.conn = tls.Client(tunnel, c.TLS)
	c.in = bufio.NewReader(c.conn)
	if err := tunnel.Tunnel(c.Site, c.Authorization); err != nil {
		return fmt.Errorf("CONNECT: %w", err)
	}
	return nil
}

// Disconnect closes the connection, if there is one.
func (c *Crawler) Disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}
