package retry

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// try is one entry in the list of a request's tries.
type try struct {
	class gatewayapi.TryClass
	// charged is the set of bounds that the try counts against.
	charged bound
}

// tryList is all tries of a request. A copy can be changed without changing the original.
type tryList struct {
	earlier []try
	// last is not in earlier, so that a request with one try allocates nothing.
	last try
}

func (l *tryList) add(t try) {
	if l.last != (try{}) {
		l.earlier = with(l.earlier, l.last)
	}
	l.last = t
}

// charge counts the last try against the bounds b.
func (l *tryList) charge(b bound) { l.last.charged |= b }

// used returns how many tries count against any of the bounds b.
func (l *tryList) used(b bound) (n int) {
	for _, t := range l.earlier {
		if t.charged&b != 0 {
			n++
		}
	}
	if l.last.charged&b != 0 {
		n++
	}
	return n
}

// refund stops counting the tries so far against the bounds b.
func (l *tryList) refund(b bound) {
	if l.used(b) == 0 {
		return
	}

	l.last.charged &^= b
	l.earlier = slices.Clone(l.earlier)
	for i := range l.earlier {
		l.earlier[i].charged &^= b
	}
}

// classOf says whose result the try of e is, once its verdict or its blame is known.
func (s *State) classOf(e *Event) gatewayapi.TryClass {
	// A failure that looks random is blamed on the proxy only if the proxy is known to be flaky.
	// Until then, that would only be a guess.
	isProxysFault := e.blame.Certain() || e.Ordinary && e.Flaky
	isHarmlessClose := e.Fault.ClosedWhileIdle() && e.Sign == site.Sign{} && !e.Cut
	switch {
	case e.Kind == Failed && (e.Fault.Progress < transport.Sent || isHarmlessClose):
		return gatewayapi.NotSent
	case e.Kind == Failed && isProxysFault, e.Verdict == blocks.ExitRefused, e.Verdict == blocks.Paused:
		return gatewayapi.ExitsFault
	case e.Kind == Normal && s.inspected() && s.Binding != Pinned, e.Verdict == blocks.Forbidden, e.blame == exits.BlameSite:
		return gatewayapi.URLsOwn
	}
	return gatewayapi.Open
}
