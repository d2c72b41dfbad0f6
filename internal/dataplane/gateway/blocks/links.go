package blocks

import (
	"math/bits"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
)

// Without a control page, a run of signed links that have lapsed looks like a block of every exit. No
// exit is blamed unless the run is very long. Its requests find the cause themselves: a block ends if
// they wait, and a ban of one exit ends if they go through another.

const (
	// shortBlock outlasts a block of half a minute. Lapsed links delay their crawl by as much.
	shortBlock = 32 * time.Second
	// elsewhereTime is how much longer links wait, so that one of them can try other exits first.
	elsewhereTime = 3 * time.Second
	// timePerLink spaces out the links that are given up after that. A longer block loses one link in
	// this time, and each further lapsed link delays its crawl by as much.
	timePerLink = 1500 * time.Millisecond
	// mostLapsedInARow is how many refused links in a row may have lapsed. Further ones count against
	// their exits, so that a lasting ban loses no more, and a pool tries a new address.
	mostLapsedInARow = 200
)

// planLink returns the tests that the request of r gets if its refusal stays unexplained. They follow
// from the place of its first refusal in the run of refusals.
func (m moment) planLink(r *RejectedTry) (tests rules.LinkTests) {
	place, since := m.site.urls.RefusedInARow(), m.site.urls.RefusedSince()
	// A link that has not lapsed can only be missing or revoked.
	areTooMany := place > mostLapsedInARow || r.Link == ownership.Lasting && place > model.MostMissingInARow
	if r.Link == ownership.Unsigned || areTooMany || !model.IsBareRefusal(r.Sign) {
		return tests
	}
	for _, earlier := range r.Earlier {
		if earlier.link != tests {
			return earlier.link
		}
	}

	tests.Until = since.Add(shortBlock)
	if r.OwnExit && r.episode != nil {
		r.episode.links++
		tests.Elsewhere = isDueElsewhere(max(place, r.episode.links))
	}
	if !tests.Elsewhere {
		tests.Until = since.Add(max(shortBlock+elsewhereTime, time.Duration(place)*timePerLink))
	}
	return tests
}

// isDueElsewhere picks the third, sixth, twelfth and so on of the refused links of a session or a login.
// They are few, because each try through another exit moves a session.
func isDueElsewhere(place int) bool {
	return place%model.RejectionsToBan == 0 && bits.OnesCount(uint(place/model.RejectionsToBan)) == 1
}
