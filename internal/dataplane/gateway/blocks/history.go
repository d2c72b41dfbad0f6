package blocks

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
)

const (
	// outageTime is from how long on a time without a normal response, in which exits were paused, is taken for an outage.
	outageTime = 3 * time.Second
	// outageMemory is how long an outage is remembered.
	outageMemory = time.Hour
	// justBefore is how old a normal response may be, beyond the site's usual delay, to show that the site works now.
	justBefore = 5 * time.Second
)

// history is how a site has responded through all exits together.
type history struct {
	// first and last are when the first and the last request were sent that have got a normal response. lastExit has served that one.
	first, last time.Time
	lastExit    string
	// servedElsewhere says that another gateway has got a normal response.
	servedElsewhere bool
	// slowest is the last Served.Slowest.
	slowest         time.Duration
	suspectedOutage suspectedOutage
	// outage is the last one, and outages counts those that have followed each other within outageMemory.
	outage  period
	outages int
	// reopened is when an outage last ended by itself, and not because a new address was tried. It is also when an exit got its first
	// page after it had been singled out.
	reopened time.Time
	// uptime is the time since that outage, lastUptime the one before it, and bestUptime the one between those outages with the most responses.
	uptime, lastUptime, bestUptime uptime
	// rejections has a mark for the first of each recent request, and falseRejections for each whose URL has turned out to work.
	rejections, falseRejections slidingWindow
	// toldToWait is when a response last said that it is a rate limit.
	toldToWait time.Time
	// nextEndTest is when a request may next test whether a stated end was true.
	nextEndTest time.Time
	// lastEnd is the last rejection that has stated an end.
	lastEnd statedEnd
	// quotaWaits is about the rejections of working exits that have stated a quota.
	quotaWaits statedWaits
}

// hasServed reports whether any gateway has got a normal response.
func (h *history) hasServed() bool { return !h.first.IsZero() || h.servedElsewhere }

// suspectedOutage is about the rejections since the last normal response, without those of exits that were paused already.
type suspectedOutage struct {
	// since is zero if there is none.
	since time.Time
	urls  urlSet
	// paused is the sign of the last exit that was paused meanwhile, or zero.
	paused site.Sign
}

type statedEnd struct {
	sign  site.Sign
	after time.Duration
}

// endVaries notes the end that r states, and reports whether that differs from the last one with its sign. A limiter computes its ends,
// while a cache puts the same value on every error.
func (h *history) endVaries(r *RejectedTry) bool {
	last := h.lastEnd
	h.lastEnd = statedEnd{r.Sign, r.RetryAfter}
	return last.sign == r.Sign && (last.after-r.RetryAfter).Abs() >= time.Second
}

type period struct{ began, ended time.Time }

// uptime has the normal responses between two outages.
type uptime struct {
	served int
	// cycle includes the outage before them, because a limit refills during that time.
	cycle time.Duration
}

func (u uptime) rate() float64 { return float64(u.served) / u.cycle.Seconds() }

// served notes a normal response. If that ends an outage, it returns the sign of the outage.
func (h *history) served(exit string, sent, now time.Time) (outage site.Sign) {
	h.first = cmp.Or(h.first, sent)
	h.last = policy.Later(h.last, sent)
	h.lastExit = exit
	h.uptime.served++
	h.rejections <<= 1
	h.falseRejections <<= 1
	t := h.suspectedOutage
	if sent.Before(t.since) {
		return site.Sign{}
	}
	h.suspectedOutage = suspectedOutage{}
	if t.paused == (site.Sign{}) || sent.Sub(t.since) < outageTime {
		return site.Sign{}
	}
	if now.Sub(h.outage.ended) > outageMemory {
		h.outages = 0
		h.uptime = uptime{} // the first may include a burst
		h.bestUptime = uptime{}
	}
	h.lastUptime = uptime{h.uptime.served, t.since.Sub(h.outage.began)}
	h.uptime = uptime{}
	if h.lastUptime.served > h.bestUptime.served {
		h.bestUptime = h.lastUptime
	}
	h.outages++
	h.outage = period{t.since, sent}
	return t.paused
}

// cameAtLowerRate reports whether the last outage came after clearly fewer and slower requests than an earlier one. A limit would not.
func (h *history) cameAtLowerRate() bool {
	const clearly = 0.7
	last, best := h.lastUptime, h.bestUptime
	return float64(last.served) < clearly*float64(best.served) && last.rate() < clearly*best.rate()
}

// servedBetween reports whether the site served an exit after since, and was still doing so when a request was sent.
func (h *history) servedBetween(since, sent time.Time) bool {
	troubled := !h.suspectedOutage.since.IsZero() && !h.suspectedOutage.since.After(sent)
	return h.last.After(since) && !troubled && sent.Sub(h.last) < justBefore+h.slowest
}

// inOutage reports whether something that began at that time belongs to the last outage.
func (h *history) inOutage(at time.Time) bool {
	return at.After(h.outage.began.Add(-time.Second)) && at.Before(h.outage.ended)
}

// urlSet has the hashes of a few different requests.
type urlSet []uint64

// add keeps the first few.
func (set *urlSet) add(r *Request) {
	if hash := r.hash(); len(*set) < rules.URLsWithoutControl && !slices.Contains(*set, hash) {
		*set = append(*set, hash)
	}
}

// maxDoubted bounds the requests that a site remembers as possibly forbidden.
const maxDoubted = 128

// doubtedRequests has requests without a control that were refused through an exit which has worked since. They may be forbidden, so their
// further tries are no evidence.
type doubtedRequests urlSet

// add takes an episode that has ended.
func (d *doubtedRequests) add(i *episode) {
	if i.lacksControl {
		*d = append(*d, i.urls...)
		*d = slices.Delete(*d, 0, max(len(*d)-maxDoubted, 0))
	}
}

func (d *doubtedRequests) has(r *RejectedTry) bool { return slices.Contains(*d, r.hash()) }

// others counts the requests among urls that are not doubted.
func (d *doubtedRequests) others(urls urlSet) int {
	return len(slices.DeleteFunc(slices.Clone(urls), func(request uint64) bool { return slices.Contains(*d, request) }))
}

// slidingWindow has a bit for each recent try. It is set if the site has rejected a URL that works.
type slidingWindow uint32

func (m *slidingWindow) mark(n int) { *m = *m<<n | (1<<n - 1) }

func (m slidingWindow) count() int { return bits.OnesCount32(uint32(m) & (1<<model.RecentTries - 1)) }

// pageRun counts the normal responses since a limit, or since the requests began.
type pageRun struct {
	count int
	since time.Time
	// afterLimit says that the site had no burst left to give at the start.
	afterLimit bool
}

func (r *pageRun) add(sent, activeSince time.Time) {
	if r.since.Before(activeSince) || r.since.IsZero() {
		*r = pageRun{since: sent}
	}
	r.count++
}

// exitMeter measures what a site accepts through one exit.
type exitMeter struct {
	// life is not restarted by a limit.
	run, life pageRun
	recent    slidingWindow
	// latest is when the last request was sent that was served, and limitedAt when the exit last met a limit.
	latest, limitedAt time.Time
	// warnedAt is when the exit last got a response that rejected it.
	warnedAt time.Time
	// warnedOfLimit says that the sign of that response was known as a limit.
	warnedOfLimit bool
}

func (m *exitMeter) limited() bool { return !m.limitedAt.IsZero() }

// punishment follows a ban at the end of k. If the site rejected requests before its firewall shut the exit out, it bans those who exceed a
// limit, as fail2ban can. The next exits must then meet that limit as rarely as possible.
func (m *exitMeter) punishment(k rejectionRun, now time.Time) (_ Limit, punished bool) {
	justMetLimit := m.warnedOfLimit && k.since.Sub(m.warnedAt) < time.Minute
	warned := m.warnedAt.After(m.latest) || justMetLimit
	l := gatewayapi.Limit{
		Accepted: m.life.count, Span: gatewayapi.MillisOf(m.latest.Sub(m.life.since)), Pause: gatewayapi.MillisOf(model.QuietPause), Announced: true, Punished: true,
	}
	return Limit{Limit: l, At: now}, k.sign.Outcome == site.Unreachable && warned && m.life.count > 0
}

// rates measures what a site accepts through all exits together.
type rates struct {
	run    pageRun
	recent slidingWindow
	// served counts all normal responses, and sign is that of the last mark.
	served int
	sign   site.Sign
	// activeSince is when the requests began after the last idleGap.
	activeSince time.Time
}

func (r *rates) count(m *exitMeter, sent time.Time) {
	r.run.add(sent, r.activeSince)
	r.served++
	r.recent <<= 1
	m.run.add(sent, r.activeSince)
	m.life.add(sent, r.activeSince)
	m.recent <<= 1
	m.latest = sent
}
