package harness

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Token is the bearer token of the API under test.
const Token = "token-of-the-benchmark"

// Conn is one connection of a minimal HTTP client. The load generator shares the cores with the
// server under test, and net/http's client would use as much CPU time as that server.
type Conn struct {
	net.Conn
	// Status and Body are those of the last response. Status is 0 if there was none.
	Status int
	Body   bytes.Buffer
	in     *bufio.Reader
}

// Dial opens a connection.
func Dial(ctx context.Context, address string) (*Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, in: bufio.NewReader(c)}, nil
}

// Request returns the bytes of a request to the API.
func Request(method, path, body string) []byte {
	b := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\n", method, path, Token)
	if body != "" {
		b = fmt.Appendf(b, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	return append(b, "\r\n"+body...)
}

// ProxyAuthorization returns the header line with these credentials.
func ProxyAuthorization(username, password string) string {
	return "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password)) + "\r\n"
}

// Send sends a request and reads the head of its response, which must have the status want. The
// exchange may take a minute.
func (c *Conn) Send(request []byte, want int) (*http.Response, error) {
	c.Status = 0
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	if _, err := c.Write(request); err != nil {
		return nil, err
	}

	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	if c.Status = resp.StatusCode; c.Status != want {
		body, _ := io.ReadAll(resp.Body) // It only explains the error.
		return nil, fmt.Errorf("status %d, want %d: %.300s", c.Status, want, body)
	}

	return resp, nil
}

// Call is like Send, but also reads the body into c.Body.
func (c *Conn) Call(request []byte, want int) error {
	c.Body.Reset()
	resp, err := c.Send(request, want)
	if err != nil {
		return err
	}
	_, err = c.Body.ReadFrom(resp.Body)
	return errors.Join(err, resp.Body.Close())
}

// Tunnel sends CONNECT with a line from ProxyAuthorization, or without one.
func (c *Conn) Tunnel(site, authorization string) error {
	request := "CONNECT " + site + " HTTP/1.1\r\nHost: " + site + "\r\n" + authorization + "\r\n"
	_, err := c.Send([]byte(request), http.StatusOK) //nolint:bodyclose // the body is the tunnel
	return err
}

// StartTLS performs a TLS handshake on the connection, for example after Tunnel. All later requests
// use TLS.
func (c *Conn) StartTLS(ctx context.Context, config *tls.Config) error {
	secure := tls.Client(c.Conn, config)
	c.Conn = secure
	c.in.Reset(secure)
	return secure.HandshakeContext(ctx)
}

// LeaseID returns the lease ID from the last response. The ID must be the first field of the body.
func (c *Conn) LeaseID() (string, error) {
	id, found := bytes.CutPrefix(c.Body.Bytes(), []byte(`{"leaseID":"`))
	id, _, ended := bytes.Cut(id, []byte(`"`))
	if !found || !ended {
		return "", fmt.Errorf("no lease in %.100s", c.Body.String())
	}
	return string(id), nil
}
