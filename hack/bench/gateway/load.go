package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	clients = 16
	page    = 2 << 10
)

// workloads return how many connections, requests or MiB they have completed. bound applies to the gateway's CPU time divided by Squid's.
var workloads = []struct {
	name  string
	bound float64
	run   func(context.Context, client) (int, error)
}{
	{"connect", 0.9, func(ctx context.Context, c client) (int, error) {
		const each = 150
		return clients * each, together(ctx, clients, each, func(int, int) error { return c.fetchOnce() })
	}},
	{"plain", 0.5, func(ctx context.Context, c client) (int, error) {
		const each = 500
		return clients * each, together(ctx, clients, 1, func(int, int) error { return c.fetchPlain(each) })
	}},
	{"bulk", 0.4, func(ctx context.Context, c client) (int, error) {
		const tunnels, mib = 4, 256
		return tunnels * mib, together(ctx, tunnels, 1, func(int, int) error { return c.fetchInTunnel(mib << 20) })
	}},
}

// together has each of the workers call do the given number of times.
func together(ctx context.Context, workers, times int, do func(worker, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for worker := range workers {
		group.Go(func() (err error) {
			for i := 0; i < times && err == nil; i++ {
				if err = ctx.Err(); err == nil {
					err = do(worker, i)
				}
			}
			return err
		})
	}
	return group.Wait()
}

type client struct{ proxy, site, authorization string }

func authorization(username, password string) string {
	return "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password)) + "\r\n"
}

type conn struct {
	net.Conn
	in *bufio.Reader
}

func (c client) dial() (*conn, error) {
	socket, err := net.Dial("tcp", c.proxy)
	if err != nil {
		return nil, err
	}
	return &conn{socket, bufio.NewReader(socket)}, socket.SetDeadline(time.Now().Add(5 * time.Minute))
}

func (c *conn) close() {
	if c != nil {
		_ = c.Close()
	}
}

// exchange sends a request, and checks that the response has status 200 and size bytes.
func (c *conn) exchange(line, host, fields string, size int) error {
	if _, err := io.WriteString(c, line+" HTTP/1.1\r\nHost: "+host+"\r\n"+fields+"\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.in, nil) //nolint:bodyclose // it is read to its end, or is a tunnel
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK || size > 0 && resp.ContentLength != int64(size) {
		return fmt.Errorf("%s: %s with %d bytes", line, resp.Status, resp.ContentLength)
	}
	for buffer := make([]byte, min(size, 1<<20)); size > 0 && err == nil; size -= len(buffer) {
		_, err = io.ReadFull(resp.Body, buffer)
	}
	return err
}

// tunnel opens a tunnel and fetches size bytes through it. The result can always be closed.
func (c client) tunnel(size int) (*conn, error) {
	t, err := c.dial()
	if err == nil {
		err = t.exchange("CONNECT "+c.site, c.site, c.authorization, 0)
	}
	if err == nil {
		err = t.exchange(fmt.Sprint("GET /", size), c.site, "", size)
	}
	return t, err
}

func (c client) fetchInTunnel(size int) error {
	t, err := c.tunnel(size)
	t.close()
	return err
}

func (c client) fetchOnce() error { return c.fetchInTunnel(page) }

func (c client) getPlain(t *conn) error {
	return t.exchange(fmt.Sprint("GET http://", c.site, "/", page), c.site, c.authorization, page)
}

func (c client) fetchPlain(n int) error {
	t, err := c.dial()
	defer t.close()
	for ; n > 0 && err == nil; n-- {
		err = c.getPlain(t)
	}
	return err
}

// openIdle opens n tunnels that have each carried one request.
func (c client) openIdle(n int) (closeAll func(), err error) {
	var open []*conn
	for ; n > 0 && err == nil; n-- {
		var t *conn
		t, err = c.tunnel(page)
		open = append(open, t)
	}
	return func() {
		for _, t := range open {
			t.close()
		}
	}, err
}

func (c client) useSessions(ctx context.Context, password string, n int) error {
	return together(ctx, clients, 1, func(worker, _ int) error {
		t, err := c.dial()
		defer t.close()
		for i, c := worker, c; i < n && err == nil; i += clients {
			c.authorization = authorization(fmt.Sprintf("default,session=%032d", i), password)
			err = c.getPlain(t)
		}
		return err
	})
}

// latencies returns the 99th percentile in microseconds for each client. They take turns.
func latencies(all ...client) ([]float64, error) {
	const n = 3000
	micros := make([][]float64, len(all))
	for range n {
		for i, c := range all {
			start := time.Now()
			if err := c.fetchOnce(); err != nil {
				return nil, err
			}
			micros[i] = append(micros[i], float64(time.Since(start).Microseconds()))
		}
	}
	p99 := make([]float64, len(all))
	for i := range micros {
		slices.Sort(micros[i])
		p99[i] = micros[i][n*99/100]
	}
	return p99, nil
}
