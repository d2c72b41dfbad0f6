package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// byteInterval is a bad client's pause between two bytes. It is also the minimum time between
	// two of its connections.
	byteInterval = time.Second
	// unreadTime is how long a bad client leaves its response unread before it checks whether the
	// server has cut it off.
	unreadTime = writeLimit + 500*time.Millisecond
)

// badKinds are the behaviours of bad clients, of which each client has one. Only a few clients have
// the first, because producing a list costs the server CPU time however the list is read.
var badKinds = []struct {
	name string
	do   func(context.Context, *net.TCPConn) (cut bool)
}{
	{"unread answers", unread},
	{"slow headers", func(ctx context.Context, c *net.TCPConn) bool { return sendSlowly(ctx, c, 0) }},
	{"slow bodies", func(ctx context.Context, c *net.TCPConn) bool {
		return sendSlowly(ctx, c, len(acquireLarge)-len(largeBody))
	}},
	{"half-closed", func(_ context.Context, c *net.TCPConn) bool {
		return write(c, acquireSmall) == nil && c.CloseWrite() == nil && ended(c)
	}},
	{"idle", func(_ context.Context, c *net.TCPConn) bool { return write(c, healthz) == nil && ended(c) }},
}

var healthz = harness.Request(http.MethodGet, "/healthz", "")

// badClientsOrder is the command for the process of the bad clients. It disconnects the current
// clients, and then connects Conns new ones to Addr. Conns can be 0.
type badClientsOrder struct {
	Addr  string
	Conns int
}

// badClientsReport is the response to a badClientsOrder, and is sent once the new clients are
// connected. It describes the clients of the previous order: how often the server has cut off each
// kind, and how many had a connection at the end.
type badClientsReport struct {
	Cut  map[string]int
	Held int
}

// runBadClients runs the process of the bad clients. It ends when its standard input is closed.
func runBadClients(ctx context.Context) error {
	disconnect := func() badClientsReport { return badClientsReport{} }
	return harness.Obey(harness.Nothing{}, func(s badClientsOrder) (badClientsReport, error) {
		t := disconnect()
		disconnect = connectBadClients(ctx, s)
		return t, nil
	})
}

// connectBadClients returns when every client is connected. The clients start at staggered times,
// so their later actions are staggered too.
func connectBadClients(ctx context.Context, s badClientsOrder) (disconnect func() badClientsReport) {
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex // guards t
	t := badClientsReport{Cut: map[string]int{}}
	var connected, clients sync.WaitGroup

	for i := range s.Conns {
		kind := badKinds[0]
		if i%25 > 0 {
			kind = badKinds[1+i%(len(badKinds)-1)]
		}

		connected.Add(1)
		clients.Go(func() {
			first := sync.OnceFunc(connected.Done)
			defer first()
			select {
			case <-ctx.Done():
			case <-time.After(byteInterval * time.Duration(i) / time.Duration(s.Conns)):
			}

			for ctx.Err() == nil {
				again := time.After(byteInterval)
				conn, err := badDialer.DialContext(ctx, "tcp", s.Addr)
				if tcp, ok := conn.(*net.TCPConn); err == nil && ok {
					mu.Lock()
					t.Held++
					mu.Unlock()

					stop := context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Now()) })
					first()
					cut := kind.do(ctx, tcp)
					stop()

					mu.Lock()
					if ctx.Err() == nil {
						t.Held--
						if cut {
							t.Cut[kind.name]++
						}
					}
					mu.Unlock()
					_ = tcp.Close()
				}

				select {
				case <-ctx.Done():
				case <-again:
				}
			}
		})
	}

	connected.Wait()
	return func() badClientsReport {
		cancel()
		clients.Wait()
		return t
	}
}

// badDialer makes connections with so little buffering in the kernel that a list does not fit.
var badDialer = net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
	var failure error
	err := c.Control(func(fd uintptr) {
		failure = errors.Join(
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 536),
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096),
		)
	})
	return errors.Join(err, failure)
}}

func write(c *net.TCPConn, b []byte) error {
	_, err := c.Write(b)
	return err
}

// ended waits until the server ends the connection.
func ended(c *net.TCPConn) bool {
	_, err := io.Copy(io.Discard, c)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// sendSlowly sends a request that never becomes complete. It sends the first at bytes together, and
// the rest one at a time.
func sendSlowly(ctx context.Context, c *net.TCPConn, at int) bool {
	if write(c, acquireLarge[:at]) != nil {
		return true
	}

	gone := make(chan bool, 1)
	go func() { gone <- ended(c) }()

	// A random first pause keeps the clients from all sending at the same moment.
	pause := time.NewTimer(time.Duration(rand.Int64N(int64(byteInterval))))
	defer pause.Stop()
	for ; ; at++ {
		select {
		case cut := <-gone:
			return cut
		case <-ctx.Done():
			<-gone
			return false
		case <-pause.C:
		}

		if at < len(acquireLarge)-1 && write(c, acquireLarge[at:at+1]) != nil {
			return <-gone
		}
		pause.Reset(byteInterval)
	}
}

// unread requests a list, and reads the response only when the server must have given up on sending it.
func unread(ctx context.Context, c *net.TCPConn) bool {
	if write(c, listPage) != nil {
		return true
	}

	select {
	case <-ctx.Done():
		return false
	case <-time.After(unreadTime):
	}

	var answer bytes.Buffer
	_, err := io.CopyN(&answer, c, unreadBytes)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}
