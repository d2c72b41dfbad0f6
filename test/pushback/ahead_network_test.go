package pushback_test

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
)

// tunnelUse describes one connection that a flakyNetwork has tried to open.
type tunnelUse struct {
	address string
	// at is when the connecting began.
	at time.Time
	// isAhead says that no request has waited for the connection.
	isAhead bool
	failed  bool
	// takenAt is when a request got a connection that was opened ahead, and discardedAt is when the
	// gateway closed it instead.
	takenAt, discardedAt time.Time
}

// aheadConnection is a transport.AheadConn that waits in a flakyNetwork.
type aheadConnection struct {
	connection
	n   *flakyNetwork
	use *tunnelUse
	// release tells the auditor that the connection carries a request.
	release func()
}

func (s *sites) noteTunnel(use *tunnelUse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tunnels = append(s.tunnels, use)
}

// WantsAhead implements transport.Opener.
func (n *flakyNetwork) WantsAhead(to transport.Server, r *transport.Route) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !slices.ContainsFunc(n.idle[keyOf(to.ServerName, &transport.Attempt{Route: *r})], n.isOpen)
}

// OpenAhead implements transport.Opener. The site's model sees only requests, so its firewall acts
// on the first request of the connection, and not on the handshake.
func (n *flakyNetwork) OpenAhead(ctx context.Context, to transport.Server, r *transport.Route) (transport.AheadConn, *transport.Fault) {
	a := &transport.Attempt{Route: *r, ConnectTimeout: time.Minute}
	c := &aheadConnection{connection: n.acquire(to.ServerName, a), n: n, use: &tunnelUse{isAhead: true}}
	c.release = n.sites.log.OpensAhead(r.Owner.Principal, to.ServerName)

	if fault := n.connect(ctx, c.connection, a, c.use); fault != nil {
		c.release()
		return nil, fault
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	c.idleSince = time.Now()
	n.ahead[c.key] = c
	return c, nil
}

// Discard implements transport.AheadConn.
func (c *aheadConnection) Discard() {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.n.ahead[c.key] == c {
		delete(c.n.ahead, c.key)
		c.use.discardedAt = time.Now()
	}
}

// takeAheadLocked returns the connection that was opened ahead for the attempt, if it may have one.
func (n *flakyNetwork) takeAheadLocked(key connectionKey, a *transport.Attempt) (_ connection, found bool) {
	c := n.ahead[key]
	if c == nil || !a.TakesAhead || !a.Reuse || !n.isOpen(c.connection) {
		return connection{}, false
	}

	delete(n.ahead, key)
	c.use.takenAt = time.Now()
	c.release()
	a.OpenedAhead = true
	return c.connection, true
}
