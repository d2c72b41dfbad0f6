package blocks

import (
	"math/bits"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// marks has a bit for each recent try. It is set if the site has rejected a URL that works.
type marks uint32

func (m *marks) mark(n int) { *m = *m<<n | (1<<n - 1) }

func (m marks) count() int { return bits.OnesCount32(uint32(m) & (1<<recentTries - 1)) }

// run counts the normal responses since a limit, or since the requests began.
type run struct {
	count int
	since time.Time
	// afterLimit says that the site had no burst left to give at the start.
	afterLimit bool
}

func (r *run) add(sent, activeSince time.Time) {
	if r.since.Before(activeSince) || r.since.IsZero() {
		*r = run{since: sent}
	}
	r.count++
}

// exitMeter measures what a site accepts through one exit.
type exitMeter struct {
	// life is not restarted by a limit.
	run, life run
	recent    marks
	// latest is when the last request was sent that was served, and limitedAt when the exit last met a limit.
	latest, limitedAt time.Time
	// warnedAt is when the exit last got a response that rejected it.
	warnedAt time.Time
	// warnedOfLimit says that the sign of that response was known as a limit.
	warnedOfLimit bool
}

func (m *exitMeter) limited() bool { return !m.limitedAt.IsZero() }

func (m *exitMeter) rejected(sign site.Sign, meansLimit bool, now time.Time) {
	if sign.Outcome != site.Unreachable {
		m.warnedAt = now
		m.warnedOfLimit = meansLimit
	}
}

// punishment follows a ban at the end of k. If the site rejected requests before its firewall shut the exit out, it bans those who exceed a
// limit, as fail2ban can. The next exits must then meet that limit as rarely as possible.
func (m *exitMeter) punishment(k streak, now time.Time) (_ Limit, punished bool) {
	warned := m.warnedAt.After(m.latest) || m.warnedOfLimit && k.since.Sub(m.warnedAt) < time.Minute
	l := gatewayapi.Limit{
		Accepted: m.life.count, Span: gatewayapi.MillisOf(m.latest.Sub(m.life.since)), Pause: gatewayapi.MillisOf(quietPause), Announced: true, Punished: true,
	}
	return Limit{Limit: l, At: now}, k.sign.Outcome == site.Unreachable && warned && m.life.count > 0
}

// rates measures what a site accepts through all exits together.
type rates struct {
	run    run
	recent marks
	// served counts all normal responses, and sign is that of the last mark.
	served int
	sign   site.Sign
	// activeSince is when the requests began after the last idleGap.
	activeSince time.Time
}

// countRejected takes a rejection that its URL has caused.
func (r *rates) countRejected(m *exitMeter, sent time.Time) {
	r.run.add(sent, r.activeSince)
	m.run.add(sent, r.activeSince)
}

// count takes a normal response through the exit of m.
func (r *rates) count(m *exitMeter, sent time.Time) {
	r.run.add(sent, r.activeSince)
	r.served++
	r.recent <<= 1
	m.run.add(sent, r.activeSince)
	m.life.add(sent, r.activeSince)
	m.recent <<= 1
	m.latest = sent
}
