package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
)

const (
	// outageMemory is how long an outage is remembered.
	outageMemory = time.Hour
	// justBefore is how old a normal response may be, beyond the site's usual delay, to show that the
	// site works now.
	justBefore = 5 * time.Second
)

// history is how a site has responded through all exits together.
type history struct {
	// first is when the first request was sent that has got a normal response.
	first time.Time
	// last is when the latest request was sent that has got a normal response.
	last time.Time
	// lastExit is the ID of the exit that has got the last normal response.
	lastExit string
	// servedElsewhere says that another gateway has got a normal response.
	servedElsewhere bool
	// servesPages says that a client has got a page, as opposed to a static file.
	servesPages bool
	// slowest is the last Served.Slowest.
	slowest time.Duration

	suspectedOutage suspectedOutage
	// outage is the last outage.
	outage period
	// outages counts the outages that have followed each other within outageMemory.
	outages int
	// reopened is when an outage last ended by itself, and not because a new address was tried. It is
	// also when an exit got its first page after it had been singled out.
	reopened time.Time
	// uptime is the time since the last outage.
	uptime uptime
	// lastUptime is the time between the last two outages.
	lastUptime uptime
	// bestUptime is the time between two outages that had the most responses.
	bestUptime uptime
	// maintenance has the last long outage that no limit is likely to have caused.
	maintenance maintenance

	// rejections has the first rejection of each recent request.
	rejections model.Window
	// falseRejections has the recent rejections whose URL has turned out to work.
	falseRejections model.Window

	// pages counts the pages that the site has served.
	pages int
	// toldToWait is when a response last said that it is a rate limit.
	toldToWait time.Time
	// nextEndTest is when a request may next be sent before an end that the site has stated, to see
	// whether that end was true.
	nextEndTest time.Time
	// lastEnd is the last rejection that has stated an end.
	lastEnd statedEnd
	// quotaWaits is about the rejections of working exits that have stated a quota.
	quotaWaits statedWaits
}

// hasServed reports whether any gateway has got a normal response.
func (h *history) hasServed() bool { return !h.first.IsZero() || h.servedElsewhere }

// suspectedOutage records the rejections since the site's last normal response. It leaves out the
// rejections of exits that were paused already.
type suspectedOutage struct {
	// since is the time of the first rejection after the site's last normal response, or zero if
	// there is none. Rejections of paused exits do not count.
	since time.Time
	// urls has the refused requests.
	urls urls.Set
	// paused is the kind of rejection of the last exit that was paused since the site's last normal
	// response, or zero.
	paused site.Sign
	tests  outageTests
	// isReleased says that a user has ended the hold for this outage.
	isReleased bool
}

// looksDown reports whether the last exit was paused for an error or a failed connection, and not
// for a limit or a refusal.
func (o *suspectedOutage) looksDown() bool {
	return o.paused.Outcome == site.Failed || o.paused.Outcome == site.Unreachable
}

type statedEnd struct {
	sign  site.Sign
	after time.Duration
}

// endVaries notes the end that r states, and reports whether it differs from the last end stated in the
// same kind of rejection. A limiter computes its ends, while a cache puts the same value on every error.
func (h *history) endVaries(r *RejectedTry) bool {
	last := h.lastEnd
	h.lastEnd = statedEnd{r.Sign, r.RetryAfter}
	return last.sign == r.Sign && (last.after-r.RetryAfter).Abs() >= time.Second
}

type period struct {
	began time.Time
	ended time.Time
}

// uptime has the normal responses between two outages.
type uptime struct {
	served int
	// cycle is the time from the start of one outage to the start of the next. It includes the
	// outage before the responses, because a limit refills during that time.
	cycle time.Duration
}

func (u uptime) rate() float64 { return float64(u.served) / u.cycle.Seconds() }

// served notes a normal response. If that ends an outage, it returns the outage's kind of rejection.
func (h *history) served(exit string, sent, now time.Time) (outage site.Sign) {
	h.first = cmp.Or(h.first, sent)
	h.last = policy.Later(h.last, sent)
	h.lastExit = exit
	h.uptime.served++
	h.rejections.AddPage()
	h.falseRejections.AddPage()

	since, sign := h.suspectedOutage.since, h.suspectedOutage.paused
	if sent.Before(since) {
		return site.Sign{}
	}
	h.suspectedOutage = suspectedOutage{}
	if sign == (site.Sign{}) || sent.Sub(since) < model.OutageTime {
		return site.Sign{}
	}

	h.addOutage(period{since, sent}, now)
	return sign
}

func (h *history) addOutage(outage period, now time.Time) {
	if now.Sub(h.outage.ended) > outageMemory {
		h.outages = 0
		h.uptime = uptime{} // The pages before a first outage may include a burst.
		h.bestUptime = uptime{}
	}

	h.lastUptime = uptime{h.uptime.served, outage.began.Sub(h.outage.began)}
	h.uptime = uptime{}
	if h.lastUptime.served > h.bestUptime.served {
		h.bestUptime = h.lastUptime
	}

	h.outages++
	h.outage = outage
}

// cameAtLowerRate reports whether the last outage came after clearly fewer and slower requests than an
// earlier outage. A limit would not.
func (h *history) cameAtLowerRate() bool {
	const clearly = 0.7
	last, best := h.lastUptime, h.bestUptime
	return float64(last.served) < clearly*float64(best.served) && last.rate() < clearly*best.rate()
}

// servedBetween reports whether the site served an exit after since, and was still doing so at the time
// sent.
func (h *history) servedBetween(since, sent time.Time) bool {
	troubled := !h.suspectedOutage.since.IsZero() && !h.suspectedOutage.since.After(sent)
	return h.last.After(since) && !troubled && sent.Sub(h.last) < justBefore+h.slowest
}

// inOutage reports whether something that began at that time belongs to the last outage.
func (h *history) inOutage(at time.Time) bool {
	return at.After(h.outage.began.Add(-time.Second)) && at.Before(h.outage.ended)
}
