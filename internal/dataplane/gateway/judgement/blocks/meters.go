package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// exitMeter measures what a site accepts through one exit.
type exitMeter struct {
	// run counts the pages since the exit's last limit.
	run model.PageRun
	// life counts the pages since the exit's last ban. A limit does not restart it.
	life model.PageRun
	// share compares the exit's pages with those of the other exits.
	share quotaShare
	// recent has the exit's recent rejections of URLs that work.
	recent model.Window
	// latest is when the last request was sent that was served.
	latest time.Time
	// limitedAt is when the exit last hit a rate limit of the site.
	limitedAt time.Time
	// warnedAt is when the exit last got a response that rejected it.
	warnedAt      time.Time
	lastRejection lastRejection
	// warnedOfLimit says that the kind of rejection at warnedAt was known to mean a rate limit.
	warnedOfLimit bool
	// mayBeLimited is the result of Site.MayLimit.
	mayBeLimited bool
}

func (m *exitMeter) limited() bool { return !m.limitedAt.IsZero() }

// punishment is called when a run of rejections has ended in a ban, and returns the limit that the
// ban shows, if any. If the site rejected requests before its firewall shut the exit out, it bans
// the addresses that exceed a limit, as fail2ban can. The next exits must then meet that limit as
// rarely as possible.
func (m *exitMeter) punishment(run rejectionRun, now time.Time) (_ Limit, punished bool) {
	justMetLimit := m.warnedOfLimit && run.since.Sub(m.warnedAt) < time.Minute
	warned := m.warnedAt.After(m.latest) || justMetLimit

	l := gatewayapi.Limit{
		Accepted:  m.life.Count,
		Span:      gatewayapi.MillisOf(m.latest.Sub(m.life.Since)),
		Pause:     gatewayapi.MillisOf(model.QuietPause),
		Announced: true,
		Punished:  true,
	}
	return Limit{Limit: l, At: now}, run.sign.Outcome == site.Unreachable && warned && m.life.Count > 0
}

// rates measures what a site accepts through all exits together.
type rates struct {
	// run counts the pages since the site last applied a rate limit to all exits together. It
	// leaves out the exits that lag, whose smaller quota would lower the mean.
	run model.PageRun
	// afterClosure counts the same pages since a limit that applies to all exits has last closed one
	// of them for long. Its AfterLimit is false if there is no such closure in run.
	afterClosure model.PageRun
	// recent records which of the latest tries were rejected. Only rejections of URLs that are
	// known to work count.
	recent model.Window
	// sign is the kind of the last rejection that has counted towards a limit on all exits together.
	sign site.Sign
	// served counts all normal responses of the site.
	served int
	// activeSince is when requests resumed after the site last had none for idleGap, or was down
	// for maintenance.
	activeSince time.Time
	sustained   sustained
}

// skipClosureBefore lets run begin after the last long closure of an exit, if that had ended when a
// later limit began. The time without pages would lower the rate that is measured for that limit.
func (r *rates) skipClosureBefore(began time.Time) {
	if r.afterClosure.AfterLimit && began.After(r.afterClosure.Since) {
		r.run = r.afterClosure
		r.afterClosure = model.PageRun{}
	}
}

// count takes a normal response through the exit that has the meter m.
func (r *rates) count(m *exitMeter, sent time.Time) {
	if !m.share.lags(sent) {
		r.run.Add(sent, r.activeSince)
		r.afterClosure.Add(sent, r.activeSince)
	}
	m.share.addPage(r.served, sent)
	r.served++
	r.recent.AddPage()

	m.run.Add(sent, r.activeSince)
	m.life.Add(sent, r.activeSince)
	r.sustained.addPage(&m.lastRejection, sent)
	m.recent.AddPage()
	m.latest = sent
}
