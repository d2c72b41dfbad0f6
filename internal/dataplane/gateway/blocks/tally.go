package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// tallyMemory is how long a tally lasts without a change.
const tallyMemory = time.Hour

// tally counts what has followed the rejections with one sign.
type tally struct {
	// rejections counts those of exits that had worked, and of a vendor's IDs. urlsWorked counts the rejected requests that have succeeded
	// later, and givenBack those whose URL was blamed for good after a control.
	rejections, urlsWorked, givenBack int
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

type signTally struct {
	tally
	sign    site.Sign
	changed time.Time
}

// tallies is bounded, because a sign never contains text of a response.
type tallies []*signTally

func (all tallies) find(sign site.Sign, now time.Time) int {
	return slices.IndexFunc(all, func(t *signTally) bool { return t.sign == sign && now.Sub(t.changed) < tallyMemory })
}

func (all tallies) get(sign site.Sign, now time.Time) tally {
	if i := all.find(sign, now); i >= 0 {
		return all[i].tally
	}
	return tally{}
}

// tally returns the tally of sign, so that the caller can change it.
func (m moment) tally(sign site.Sign) *tally {
	s := m.site
	i := s.tallies.find(sign, m.now)
	if i < 0 {
		s.tallies = slices.DeleteFunc(s.tallies, func(t *signTally) bool { return t.sign == sign })
		i = len(s.tallies)
		s.tallies = append(s.tallies, &signTally{sign: sign})
	}
	s.tallies[i].changed = m.now
	return &s.tallies[i].tally
}

// counts takes the pages that the site has served.
func (t *tally) counts(served int) pace.Counts {
	return pace.Counts{Pages: served, Rejections: t.rejections + t.controlsRejected}
}
