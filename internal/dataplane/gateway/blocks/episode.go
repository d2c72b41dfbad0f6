package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// episode is the evidence of one rejection run. It shows something about the rate once the exit works again and the URL is known to work.
type episode struct {
	exit *exit
	sign site.Sign
	// began is when the first rejected request was sent, last is when the last rejection arrived, and reopened when the exit worked again.
	began, last, reopened time.Time
	// end is the last one that the site has stated.
	end time.Time
	// rejections includes controls. proven counts the first of them whose URL is known to work, and marked those that the meters know of.
	rejections, proven, marked int
	// inARow counts the rejections since the last page that the exit has fetched between them.
	inARow int
	// urls has the refused requests, and lacksControl says that Request.LacksControl holds for some.
	urls         urlSet
	lacksControl bool
	// frontPage is the sign with which the front page has confirmed the rejection run, or zero.
	frontPage site.Sign
	// gaveUp is the sign with which such a request was given back, or zero. Its URL was the cause if the exit works again.
	gaveUp site.Sign
	// accepted is the exit's run until it reopened. unserved says that the site had not served the exit before.
	accepted pageRun
	unserved bool
	// together says that the circuit breaker of the exit's group was open when the exit worked again.
	together bool
	// servedBefore is rates.served when it began.
	servedBefore int
	// rate is the learned rate of the first rejected request, or 0.
	rate float64
	// used says that a rate has been learned from the episode.
	used bool
}

func (i *episode) add(sign site.Sign, retryAfter time.Duration, now time.Time) {
	i.rejections++
	i.inARow++
	if i.proven == 0 || sign == i.sign {
		i.last = now
	}
	if retryAfter > 0 {
		i.end = now.Add(retryAfter)
	}
}

// addPage notes a normal response to a request that was under way when the exit was rejected. Rejections arrive sooner
// than pages, so that scattered ones look like a run until then.
func (i *episode) addPage(sent time.Time) {
	i.unserved = false
	if sent.After(i.began) {
		i.inARow = 0
	}
}

// prove notes that the URL of a rejection with that sign works.
func (i *episode) prove(sign site.Sign) {
	if i.proven == 0 {
		i.sign = sign
	}
	if sign == i.sign && i.proven < model.FrequentAtSite {
		i.proven++
	}
}

// isProven reports whether the exit has been rejected for a URL that works. i can be nil.
func (i *episode) isProven() bool { return i != nil && i.proven > 0 }

// hadLongStatedEnd reports whether the exit has stayed closed until a distant end that the site had stated. The rejected requests have
// usually been given up by then, so that none of them can show that its URL works.
func (i *episode) hadLongStatedEnd() bool {
	return i.end.Sub(i.began) >= pace.LongClosure && !i.end.After(i.reopened)
}

// limit says what was accepted in the run before i.
func (i *episode) limit(accepted pageRun) gatewayapi.Limit {
	// The exit may have been tested long after the site had reopened.
	rejectedFor := max(i.last.Sub(i.began), model.ShortestPause)
	closed := min(i.reopened.Sub(i.began), 3*rejectedFor)
	l := gatewayapi.Limit{
		Accepted: max(accepted.count, 1), Span: gatewayapi.MillisOf(max(i.began.Sub(cmp.Or(accepted.since, i.began)), 0)), Rejected: i.proven,
		Rate:  i.rate,
		Pause: gatewayapi.MillisOf(rejectedFor), Closed: gatewayapi.MillisOf(max(closed, 0)),
	}
	if i.end.After(i.began) && !i.end.After(i.reopened) {
		closed = i.end.Sub(i.began)
		l.Pause = gatewayapi.MillisOf(closed)
		l.Announced = true
	}
	if accepted.afterLimit {
		l.Cycle = l.Span + gatewayapi.MillisOf(closed)
	}
	return l
}
