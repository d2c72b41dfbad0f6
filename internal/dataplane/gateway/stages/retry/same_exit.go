package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

const (
	// maxRepeats is how often in a row a failed connection is repeated through the exit of a session or
	// a login. If a proxy refuses one connection in 25, four in a row fail about once in 400,000.
	maxRepeats = 3
	// maxBriefRepeats replaces maxRepeats for hosts that are often dead: the hosts of a broad
	// crawl, and the third-party hosts of a browser's page.
	maxBriefRepeats = 2
)

// hasRepeatsLeft reports whether the request is bound to its exit by a session or a login, and may
// open another connection through that exit before the exit counts as having failed.
func (s *State) hasRepeatsLeft(limit int) bool {
	keepsExit := s.inSession() || s.Binding == Login
	return keepsExit && s.tries.used(randomFailures|repeatedConnections) < limit
}

// repeatsConnection reports whether the failed try e is repeated through the same exit. That is
// preferred because moving to another exit can end a login, and costs money if it leads to a higher
// tier, while a refused connection has sent nothing to the site.
func (s *State) repeatsConnection(e *Event) bool {
	limit := maxRepeats
	if e.OutsideSession || e.Effort != breadth.Full {
		limit = maxBriefRepeats
	}

	// An HTTP proxy receives a plain request before it connects to the site, so even a refused
	// connection counts as sent. Such a request is still repeated if that is safe.
	isSafePlain := !s.inspected() && e.repeatable
	switch {
	case !s.hasRepeatsLeft(limit), e.wasInterrupted():
		return false
	case e.sent && !isSafePlain:
		return false
	case s.failures.deadline.Sub(e.Now) < s.DialTimeout:
		// The remaining time is kept for a try through another exit.
		return false
	}
	return mayPassByItself(&e.Fault)
}

// mayPassByItself reports whether the fault f is likely to be temporary, so that the next
// connection through the same working proxy does better. A timeout does not count, because parallel
// second tries have already had that chance.
func mayPassByItself(f *transport.Fault) bool {
	switch f.Cause {
	case transport.Closed:
		return !f.Reused
	case transport.HandshakeFailed:
		return true
	case transport.TunnelRefused:
		return f.Sign() != site.Sign{}
	case transport.Rejected:
		return f.Busy
	default:
		return false
	}
}

// showsBrokenProxy reports whether the proxy would fail in the same way for any host. Some proxies
// close the connection for a host that they forbid or cannot reach.
func (e *Event) showsBrokenProxy() bool {
	isAboutHost := e.Fault.Cause == transport.Closed && e.Fault.Progress >= transport.Connected
	return e.blame == exits.BlameProxy && !isAboutHost
}
