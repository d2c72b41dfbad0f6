package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// relay accepts connections, and forwards each over a new connection to its target.
type relay struct {
	net.Listener
	target string
	// roundTrip is the delay that the relay adds, half of it in each direction. The kernel
	// completes the TCP handshake at once, so the relay simulates that handshake by holding back
	// the client's data until one round trip after the connection has arrived.
	roundTrip time.Duration
	open      atomic.Int64
}

// startRelay returns a relay that runs until the step ends.
func (s step) startRelay(ctx context.Context, target string, roundTrip time.Duration) (*relay, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s.sandbox.OnClose(l.Close)

	r := &relay{Listener: l, target: target, roundTrip: roundTrip}
	go r.serve(ctx)
	return r, nil
}

// serve blocks until the listener is closed.
func (r *relay) serve(ctx context.Context) {
	for c, err := r.Accept(); err == nil; c, err = r.Accept() {
		go r.join(ctx, c, time.Now().Add(r.roundTrip))
	}
}

func (r *relay) join(ctx context.Context, near net.Conn, connected time.Time) {
	r.open.Add(1)
	defer r.open.Add(-1)
	defer func() { _ = near.Close() }()
	far, err := new(net.Dialer).DialContext(ctx, "tcp", r.target)
	if err != nil {
		return
	}

	go r.carry(near, far, time.Time{})
	r.carry(far, near, connected)
}

// carry copies src to dst with a delay of half a round trip, and then closes dst. Data that is read
// before start is treated as if it were sent at start.
func (r *relay) carry(dst io.WriteCloser, src io.Reader, start time.Time) {
	type packet struct {
		data    []byte
		arrival time.Time
	}

	// The capacity is so large that only the HTTP/2 windows limit a transfer.
	inFlight := make(chan packet, 4096)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 64<<10)
		for {
			n, err := src.Read(buffer)
			inFlight <- packet{bytes.Clone(buffer[:n]), time.Now().Add(max(time.Until(start), 0) + r.roundTrip/2)}
			if err != nil {
				return
			}
		}
	}()

	for p := range inFlight {
		<-time.After(time.Until(p.arrival))
		_, _ = dst.Write(p.data) // The other direction notices a broken connection.
	}
	_ = dst.Close()
}
