package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

const (
	// clearlyMorePages is the factor by which the other exits must get more pages than one exit for
	// that exit to lag. Equal quotas differ by less, even if their periods begin at different times.
	clearlyMorePages = 1.25
	// laggingPeriods is for how many of its periods an exit still lags without a further closure.
	laggingPeriods = 2
)

// quotaShare finds out whether an exit lags, which means that the site allows it clearly fewer pages
// than the other exits, as when another crawler uses the same proxy. It compares whole periods, from
// one stated end to the next, because the others may get their pages at another time of the period.
type quotaShare struct {
	// pages counts the exit's pages in the current period.
	pages int
	// lastPages counts its pages in the period before.
	lastPages int
	// since is when the first of those pages was requested.
	since time.Time
	// servedBefore is rates.served before that page.
	servedBefore int
	// wait is the wait that the site has stated when it last closed the exit.
	wait time.Duration
	// lagsUntil is when the exit no longer counts as lagging.
	lagsUntil time.Time
}

// addPage takes a page of the exit. served is rates.served before it.
func (q *quotaShare) addPage(served int, sent time.Time) {
	if q.pages == 0 {
		q.since = sent
		q.servedBefore = served
	}
	q.pages++
}

func (q *quotaShare) lags(now time.Time) bool { return now.Before(q.lagsUntil) }

// pagesBeside returns how many pages a period allows the exit of q, for a comparison with another
// exit. The same wait for both is a penalty and no quota. The pages before a penalty depend on how
// fast they were requested, so neither exit counts as getting more.
func (q *quotaShare) pagesBeside(other quotaShare) int {
	if (q.wait - other.wait).Abs() < time.Second {
		return other.pages
	}
	return max(q.pages, q.lastPages)
}

// endPeriod follows the episode ep, which has lasted until a stated end, and reports whether its
// exit has lagged in the period that ends with it.
func (s *Site) endPeriod(ep *episode) (lagged bool) {
	q := &ep.exit.meter.share
	ended := *q
	*q = quotaShare{lastPages: ended.pages, wait: ended.wait}

	others, inTheirPeriods := 0, 0
	for _, x := range s.exitsSince(ended.since) {
		if x != ep.exit {
			others++
			inTheirPeriods += x.meter.share.pagesBeside(ended)
		}
	}

	// An exit that is closed together with the others is only slower, or has joined later.
	othersWentOn := s.rates.served-ep.servedBefore >= model.Several*others
	if ended.pages == 0 || others == 0 || !othersWentOn {
		return false
	}

	// The others can also get more in the same time because their blocks were shorter, and more in
	// their own periods because they have met the same limit less often.
	inSameTime := s.rates.served - ended.servedBefore - ended.pages
	meanOfOthers := float64(min(inSameTime, inTheirPeriods)) / float64(others)
	if meanOfOthers <= clearlyMorePages*float64(ended.pages)+model.Several {
		return false
	}

	q.lagsUntil = ep.reopened.Add(laggingPeriods * ep.reopened.Sub(ended.since))
	return true
}
