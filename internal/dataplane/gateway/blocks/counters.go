package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// counterMemory is how long the counters of a sign last without a change.
const counterMemory = time.Hour

// counters count what has followed the rejections with one sign.
type counters struct {
	// rejections counts those of exits that had worked, and of a vendor's IDs. urlsWorked counts the rejected requests that have succeeded
	// later, and gaveUp those whose URL was blamed for good after a control.
	rejections, urlsWorked, gaveUp int
	// controlsPassed and controlsRejected count the controls through exits that had worked.
	controlsPassed, controlsRejected int
	// limits counts the limits that neither chance, a single outage nor a new address explains.
	limits     int
	comparison pace.Comparison
	// bans counts all bans but trials, and soundBans those of exits that had worked, in groups whose connections are reliable.
	bans, soundBans int
	// comebacks counts the outages that were ended by an exit which had worked and then got the sign.
	comebacks int
}

type signCounters struct {
	counters
	sign    site.Sign
	changed time.Time
}

// countersBySign is bounded, because a sign never contains text of a response.
type countersBySign []*signCounters

func (all countersBySign) find(sign site.Sign, now time.Time) int {
	return slices.IndexFunc(all, func(t *signCounters) bool { return t.sign == sign && now.Sub(t.changed) < counterMemory })
}

func (all countersBySign) get(sign site.Sign, now time.Time) counters {
	if i := all.find(sign, now); i >= 0 {
		return all[i].counters
	}
	return counters{}
}

// counters returns those of sign, so that the caller can change them.
func (m moment) counters(sign site.Sign) *counters {
	s := m.site
	i := s.countersBySign.find(sign, m.now)
	if i < 0 {
		s.countersBySign = slices.DeleteFunc(s.countersBySign, func(t *signCounters) bool { return t.sign == sign })
		i = len(s.countersBySign)
		s.countersBySign = append(s.countersBySign, &signCounters{sign: sign})
	}
	s.countersBySign[i].changed = m.now
	return &s.countersBySign[i].counters
}

// counts takes the pages that the site has served.
func (t *counters) counts(served int) pace.Counts {
	return pace.Counts{Pages: served, Rejections: t.rejections + t.controlsRejected}
}
