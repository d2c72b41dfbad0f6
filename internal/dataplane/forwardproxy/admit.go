package forwardproxy

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	// lingerTime is the pause after which the proxy stops reading and dropping what a rejected
	// client still sends. The proxy reads that data because closing with unread data resets the
	// connection, and many clients read the response only after they have sent the whole body.
	lingerTime = time.Second
	// maxLingerTime bounds the total time for which a rejected client's data is read and dropped.
	maxLingerTime = 30 * time.Second
	// maxRefusals bounds the rejected connections that are being responded to. Further rejected
	// connections are closed without a response.
	maxRefusals = 64
	// maxIdleSearch is how many connections are checked at most in the search for an idle connection to
	// close. If none of those checked is idle, the server has few idle connections anyway.
	maxIdleSearch = 256
	// anonymousGrace is how long a connection has to authenticate before a newer one can displace it.
	anonymousGrace = time.Second
)

// admit starts serving a new connection, or rejects it. It blocks while too many connections have
// yet to authenticate.
func (s *Server) admit(socket net.Conn, vouching VouchingListener) {
	c := &conn{Conn: wire.New(socket), server: s, vouching: vouching}
	c.socket = c.Conn
	s.mu.Lock()
	defer s.mu.Unlock()

	if !clientAllowed(s.cfg.AllowClients, socket.RemoteAddr()) {
		s.turnAway(c.Conn, clientNotAllowed)
		return
	}

	s.makeRoom()
	switch {
	case s.killed.Err() != nil:
		c.Cut()
	case len(s.conns) >= s.cfg.MaxConnections && !s.displaceIdle():
		s.cfg.OnEvent(clientevent.MetConnectionLimit)
		s.turnAway(c.Conn, s.cfg.Overloaded)
	default:
		s.conns[c] = struct{}{}
		if s.cfg.MaxAnonymous > 0 {
			c.anonymous, c.displaceable = s.anonymous.PushBack(c), wire.Deadline(anonymousGrace)
		}
		// not canceled with s.killed, because Shutdown aborts each connection
		c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(s.killed))
		s.running.Add(1)
		go c.run(c.serve)
	}
}

// makeRoom closes the oldest unauthenticated connection if there are too many. So that a burst of
// real clients is not cut off, it first waits until that connection's grace period has passed. New
// connections wait in the kernel's queue meanwhile. The caller holds s.mu, which is released during
// the wait.
func (s *Server) makeRoom() {
	for s.cfg.MaxAnonymous > 0 && s.anonymous.Len() >= s.cfg.MaxAnonymous {
		oldest, _ := s.anonymous.Front().Value.(*conn)
		if wait := time.Until(oldest.displaceable); wait > 0 && s.killed.Err() == nil {
			s.mu.Unlock()
			s.pause(wait, s.anonymousLeft)
			s.mu.Lock()
			continue
		}
		s.anonymous.Remove(oldest.anonymous)
		oldest.socket.Cut()
	}
}

// displaceIdle closes a connection that is between two requests, if the configuration allows it and
// a short search finds such a connection. The caller holds s.mu.
func (s *Server) displaceIdle() bool {
	if s.cfg.DisplaceIdle == nil || !s.cfg.DisplaceIdle() {
		return false
	}

	searched := 0
	for c := range s.conns {
		if c.closeIfIdle(s.cfg.Overloaded) {
			delete(s.conns, c)
			return true
		}
		searched++
		if searched == maxIdleSearch {
			break
		}
	}
	return false
}

// identified takes c off the list of unauthenticated connections. Only the goroutine that serves c
// calls it.
func (s *Server) identified(c *conn) {
	if c.anonymous == nil {
		return
	}

	s.mu.Lock()
	s.anonymous.Remove(c.anonymous)
	c.anonymous = nil
	s.mu.Unlock()

	select {
	case s.anonymousLeft <- struct{}{}:
	default:
	}
}

func (s *Server) forget(c *conn) {
	s.identified(c)
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.running.Done()
}

func clientAllowed(allow []netip.Prefix, remote net.Addr) bool {
	if len(allow) == 0 {
		return true
	}
	tcp, ok := remote.(*net.TCPAddr)
	return ok && containsAddr(allow, tcp.AddrPort().Addr())
}

// turnAway rejects a new connection with the response f, without reading a request first. The
// caller holds s.mu.
func (s *Server) turnAway(c *wire.Conn, f *message.Failure) {
	s.cfg.Observe(f)
	if s.refusals >= maxRefusals {
		c.Cut()
		return
	}

	s.refusals++
	s.running.Go(func() {
		_ = c.SetDeadline(wire.Deadline(lingerTime))
		if _, err := c.Write(s.appendFailure(nil, f, "", connectionClose)); err == nil {
			linger(c, lingerTime)
		}
		c.Cut()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refusals--
	})
}

// linger ends the sending half and gives the client up to limit to finish sending and to read the
// response.
func linger(c *wire.Conn, limit time.Duration) {
	end := wire.Deadline(limit)
	_ = c.SetDeadline(wire.Deadline(lingerTime))
	if !c.CloseWrite() {
		return
	}

	for wire.Deadline(0).Before(end) {
		c.Discard(len(c.Buffered()))
		if c.Fill() != nil {
			return
		}
		_ = c.SetReadDeadline(wire.Deadline(lingerTime))
	}
}
