package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

const (
	// maxRepeats is how often in a row a failed connection is repeated through the exit of a session or a login. If a proxy refuses one
	// connection in 25, four in a row fail about once in 400,000.
	maxRepeats = 3
	// maxBriefRepeats replaces it for the hosts that are often dead: those of a broad crawl, and the other sites of a browser's page.
	maxBriefRepeats = 2
)

// hasRepeatsLeft reports whether the request is bound to its exit, and may open another connection through it before that counts as failing.
func (s *State) hasRepeatsLeft(limit int) bool {
	keepsExit := s.inSession() || s.Binding == Login
	return keepsExit && s.failures.ordinary+s.failures.repeats < limit
}

// repeatsConnection reports whether t is repeated through the same exit. A move can end a login and costs money if it leads to a higher
// tier, while a refused connection has sent nothing.
func (s *State) repeatsConnection(t *failedTry) bool {
	limit := maxRepeats
	if t.OutsideSession || t.Effort != breadth.Full {
		limit = maxBriefRepeats
	}
	// An HTTP proxy gets a plain request before it connects, so a refusal follows that request.
	isSafePlain := !s.inspected() && t.repeatable
	switch {
	case !s.hasRepeatsLeft(limit), t.wasInterrupted():
		return false
	case t.sent && !isSafePlain:
		return false
	case s.failures.deadline.Sub(t.Now) < s.DialTimeout: // the rest of the time is for another exit
		return false
	}
	return mayPassByItself(&t.Fault)
}

// mayPassByItself reports whether the next connection of a working proxy is likely to do better. After a timeout, second tries have had
// that chance already.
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

func (s *State) repeatConnection(t *failedTry) Action {
	f := &s.failures
	f.repeats++
	f.last = t.cause
	f.wait = exits.WaitForAny
	return Action{Step: Retry, Cause: t.cause, Blame: exits.BlameChance}
}

// showsBrokenProxy reports whether the proxy would fail in the same way for any host. Some proxies close the connection for a host that they
// forbid or cannot reach.
func (t *failedTry) showsBrokenProxy() bool {
	isAboutHost := t.Fault.Cause == transport.Closed && t.Fault.Progress >= transport.Connected
	return t.blame == exits.BlameProxy && !isAboutHost
}
