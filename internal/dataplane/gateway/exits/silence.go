package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// silentTries has the tries that have got no response so far, and wait for a control request to
// show whether their exit still reaches the site.
type silentTries map[silenceKey][]*Try

type silenceKey struct {
	site blocks.Key
	exit inventory.Exit
}

func silenceKeyOf(t *Try) silenceKey { return silenceKey{t.subject.SiteKey(), t.exit} }

// Overdue says that the response to t should have arrived by now. A firewall that drops packets
// looks like a slow page, so Overdue returns a check, whose control request tests the exit on a new
// connection, unless such a check is under way. t is cut only if that check fails too.
func (t *Try) Overdue() []*Check {
	if t.activity.Responded() { // the site has sent an interim response
		return nil
	}
	t.link.overdue()
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.m.checkSilence(t, t.m.o.Clock.Now())
}

func (m *Manager) checkSilence(t *Try, now time.Time) []*Check {
	key := silenceKeyOf(t)
	m.silent[key] = append(m.silent[key], t)
	if len(m.silent[key]) > 1 {
		return nil
	}

	m.record(t, blocks.Silence{Request: t.described()}, now)
	checks := m.addOwnCheck(nil, t, t.lease, now)
	checks[0].forSilence = true
	return checks
}

// end is called when t, the control request that tests an exit without responses, has ended. If that
// request has failed too, end cuts the tries through the exit that still have no response. Their silence
// counts as evidence about the site only if the control request has reached its proxy.
func (all silentTries) end(t *Try, control *ControlResult) {
	key := silenceKeyOf(t)
	failed := !control.Conclusive || control.Outcome == site.Unreachable
	for _, silent := range all[key] {
		if !failed || silent.activity.Responded() {
			continue
		}
		if control.ProxyIsDown {
			silent.link.lostProxy.Store(true)
		} else {
			silent.link.silenced.Store(true)
		}
		silent.Cut()
	}
	delete(all, key)
}

// MayStaySilent reports whether a long wait for the response to t is no news. A vendor with a price per
// request can work on a page for minutes, and many hosts of a broad crawl never respond.
func (t *Try) MayStaySilent() bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	return t.activity.Responded() || t.exit.Proxy.PerRequest || t.request().crawled.IsSmall(t.m.o.Clock.Now())
}
