package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// relay accepts connections, and joins each with a new one to its target.
type relay struct {
	net.Listener
	target string
	// roundTrip is the delay that it adds, half of it in each direction. The kernel completes the TCP handshake at once, so the relay
	// charges for that by holding the client's data back until one round trip after the connection has arrived.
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

// carry delivers what src sends, which leaves no earlier than start, and then closes dst.
func (r *relay) carry(dst io.WriteCloser, src io.Reader, start time.Time) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	inFlight := make(chan packet, 4096) // so many that only the windows of HTTP/2 limit a transfer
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
		_, _ = dst.Write(p.data) // the other direction notices a broken connection
	}
	_ = dst.Close()
}
