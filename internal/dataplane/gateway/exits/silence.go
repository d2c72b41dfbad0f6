package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// silenceKey names an exit at a site.
type silenceKey struct {
	site blocks.Key
	exit exit
}

// Silent says that t has got no response for its Patience. A firewall that drops packets looks like a slow page, so it returns a check on
// a new connection, unless one is under way. t is cut only if that fails too.
func (t *Try) Silent() []*Check {
	m, ev := t.m, t.m.evidence
	m.mu.Lock()
	defer m.mu.Unlock()
	now, key := m.o.Clock.Now(), silenceKey{t.siteKey(), t.exit}
	ev.silent[key] = append(ev.silent[key], t)
	if len(ev.silent[key]) > 1 {
		return nil
	}
	m.observe(t, blocks.Silence{Request: t.described()}, now)
	checks := m.addOwnCheck(nil, t, t.lease, now)
	checks[0].forSilence = true
	return checks
}

// endSilence follows the control request of t. If that has failed too, it cuts the tries that are still silent.
func (ev *evidence) endSilence(t *Try, failed bool) {
	key := silenceKey{t.siteKey(), t.exit}
	for _, silent := range ev.silent[key] {
		if failed && !silent.activity.responded() {
			silent.link.silenced.Store(true)
			silent.link.cut()
		}
	}
	delete(ev.silent, key)
}
