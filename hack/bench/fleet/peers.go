package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Crawlers and the target of probes have machines of their own in real life, and here take from the cores that are being measured.
// With net/http's client and server they took as much as the operator, so they do with one goroutine for a connection.

// crawler is a client of the discovery API on one connection, which it makes when it has none.
type crawler struct {
	address string
	conn    net.Conn
	answers *bufio.Reader
	body    bytes.Buffer // of the last answer
}

// acquire asks for a lease. The status is 0 when there was no answer within ten seconds.
func (c *crawler) acquire(country, target string, ttl time.Duration) (id string, status int) {
	status = c.ask(http.MethodPost, "/v1/leases", fmt.Sprintf(`{"selector":{"country":%q},"target":%q,"ttlSeconds":%.0f}`, country, target, ttl.Seconds()))
	_, rest, _ := bytes.Cut(c.body.Bytes(), []byte(`"leaseID":"`))
	value, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(value), status
}

func (c *crawler) ban(id string, cooldown time.Duration) (status int) {
	return c.ask(http.MethodPost, "/v1/leases/"+id+"/report", fmt.Sprintf(`{"result":"banned","cooldownSeconds":%.0f}`, cooldown.Seconds()))
}

func (c *crawler) release(id string) (status int) {
	return c.ask(http.MethodDelete, "/v1/leases/"+id, "")
}

func (c *crawler) ask(method, path, body string) (status int) {
	c.body.Reset()
	status, err := c.roundTrip(method, path, body)
	if err != nil {
		c.hangUp()
		return 0
	}
	return status
}

func (c *crawler) roundTrip(method, path, body string) (status int, err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", c.address); err != nil {
			return 0, err
		}
		c.answers = bufio.NewReader(c.conn)
	}
	if err := c.conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return 0, err
	}
	_, err = fmt.Fprintf(c.conn, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: fleet\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		method, path, c.address, token, len(body), body)
	if err != nil {
		return 0, err
	}
	res, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		return 0, err
	}
	defer func() { _ = res.Body.Close() }()
	_, err = c.body.ReadFrom(res.Body)
	return res.StatusCode, err
}

func (c *crawler) hangUp() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// serveSite answers requests without a body with 204, until l is closed.
func serveSite(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = conn.Close() }()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				if len(lines.Bytes()) == 0 {
					_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n") // if it fails, so does the next read
				}
			}
		}()
	}
}
