package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/findings"
)

// counterMemory is how long the counters of one kind of rejection last without a change.
const counterMemory = time.Hour

// counters records what has followed the rejections of one kind.
type counters struct {
	findings.Counts
	// comparison finds out whether lower request rates bring fewer rejections of this kind.
	comparison pace.Comparison
}

type signCounters struct {
	counters
	sign    site.Sign
	changed time.Time
}

// countersBySign is bounded, because a sign (a kind of rejection) never contains text of a response.
type countersBySign []*signCounters

// find returns the index of the counters of that kind of rejection, or -1 if there are none or they
// have expired.
func (all countersBySign) find(sign site.Sign, now time.Time) int {
	return slices.IndexFunc(all, func(c *signCounters) bool {
		return c.sign == sign && now.Sub(c.changed) < counterMemory
	})
}

// get returns a copy of the counters of that kind of rejection.
func (all countersBySign) get(sign site.Sign, now time.Time) counters {
	if i := all.find(sign, now); i >= 0 {
		return all[i].counters
	}
	return counters{}
}

// counters returns the counters of that kind of rejection, so that the caller can change them.
func (m moment) counters(sign site.Sign) *counters {
	s := m.site
	i := s.countersBySign.find(sign, m.now)
	if i < 0 {
		s.countersBySign = slices.DeleteFunc(s.countersBySign, func(c *signCounters) bool { return c.sign == sign })
		i = len(s.countersBySign)
		s.countersBySign = append(s.countersBySign, &signCounters{sign: sign})
	}

	s.countersBySign[i].changed = m.now
	return &s.countersBySign[i].counters
}
