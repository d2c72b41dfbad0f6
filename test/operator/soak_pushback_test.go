package operator

import (
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// The limiting site accepts limitRate requests per second from each address, with bursts of
	// limitBurst.
	limitRate, limitBurst = 2, 4
	// firewallAfter is how many requests the firewall allows an address.
	firewallAfter = 10
)

// soakLimit has a bucket for each address, like limit_req in nginx.
type soakLimit struct {
	*soak
	buckets sync.Map
}

func (l *soakLimit) admit(exit string, _ *http.Request) bool {
	bucket, _ := l.buckets.LoadOrStore(exit, rate.NewLimiter(limitRate, limitBurst))
	allowed := bucket.(*rate.Limiter).Allow()
	if !allowed {
		l.count("limit_rejections", 1)
	}
	return allowed
}

// soakFirewall blocks an address that has sent too many requests, like fail2ban. Its blocks
// alternate between resetting connections and dropping traffic. It blocks one address at a time,
// because a restarted gateway does not wait for a site that it has never reached.
type soakFirewall struct {
	*soak

	blockMu  sync.Mutex
	requests map[string]int
	block    firewallBlock
}

type firewallBlock struct {
	exit  string
	until time.Time
	drops bool
}

// admit counts the requests, and rejects none. A block begins with the response to the request that
// caused it.
func (f *soakFirewall) admit(exit string, _ *http.Request) bool {
	f.blockMu.Lock()
	defer f.blockMu.Unlock()
	f.requests[exit]++
	if now := time.Now(); f.requests[exit] > firewallAfter && now.After(f.block.until) {
		f.block = firewallBlock{exit: exit, until: now.Add(soakCooldown), drops: !f.block.drops}
		delete(f.requests, exit)
	}
	return true
}

func (f *soakFirewall) lastBlock() firewallBlock {
	f.blockMu.Lock()
	defer f.blockMu.Unlock()
	return f.block
}

func (f *soakFirewall) guard(socket net.Conn) net.Conn { return &firewalledConn{socket, f} }

type firewalledConn struct {
	net.Conn
	firewall *soakFirewall
}

func (c *firewalledConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.passes() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *firewalledConn) Write(p []byte) (int, error) {
	if !c.passes() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// passes reports whether the firewall lets the connection's bytes through. Dropped bytes arrive
// when the block ends, because TCP would retransmit them.
func (c *firewalledConn) passes() bool {
	exit, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	block := c.firewall.lastBlock()
	left := time.Until(block.until)
	switch {
	case block.exit != exit || left <= 0:
		return true
	case block.drops:
		c.firewall.count("firewall_drops", 1)
		return idle(c.firewall.Context(), left)
	}
	c.Conn.(*net.TCPConn).SetLinger(0)
	if c.Close() == nil {
		c.firewall.count("firewall_resets", 1)
	}
	return false
}

func (s *soak) checkPushback() {
	s.wantSome("limit_rejections", "firewall_resets", "firewall_drops")
}
