package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// maxCompared bounds how many proxies of one imported list are compared with the filter of a
// request that has found no free proxy, because the comparison holds the engine's lock.
const maxCompared = 256

// listState is the state that the entries of an imported list share. An entry whose spec sets a
// probe interval belongs to no listState.
type listState struct {
	entries int
	// tier is the tier of the entry that was added or changed last. An import gives all entries the
	// same tier.
	tier policy.Tier
	// usedAt is when the imported list was first seen or last used.
	usedAt time.Duration
	// failing has the proxies of the imported list whose last probe has failed.
	failing entrySet
	// postponedWorking has the list's proxies whose last probe has succeeded, and whose next probe
	// is postponed because the list is unused.
	postponedWorking entrySet
	// postponedFailing has the list's proxies whose last probe has failed, and whose next probe is
	// postponed because the list is unused.
	postponedFailing entrySet
}

type entrySet map[*state]struct{}

// lists has the state of each imported list that has entries. Engine.mu guards it.
type lists map[fleet.Group]*listState

// mayIdle reports whether p is probed rarely while its list is not used.
func mayIdle(p *fleet.Proxy) bool { return p.DefaultInterval && p.Group().Kind == fleet.GroupSource }

// sameList reports whether two snapshots of a Proxy are entries of the same list in the same tier,
// or of no list.
func sameList(a, b *fleet.Proxy) bool {
	if !mayIdle(a) || !mayIdle(b) {
		return mayIdle(a) == mayIdle(b)
	}
	return a.Group() == b.Group() && a.Tier == b.Tier
}

// join adds st to its list, if it has one. Adding an entry does not count as a use of the list,
// because a vendor may replace some entries with each refresh.
func (all lists) join(st *state, now time.Duration) {
	if !mayIdle(st.proxy) {
		return
	}

	group := st.proxy.Group()
	if all[group] == nil {
		all[group] = &listState{
			usedAt:           now,
			failing:          entrySet{},
			postponedWorking: entrySet{},
			postponedFailing: entrySet{},
		}
	}

	st.list = all[group]
	st.list.entries++
	st.list.tier = st.proxy.Tier
}

func (all lists) leave(st *state) {
	l := st.list
	if l == nil {
		return
	}

	st.list = nil
	l.forgetResult(st)
	l.entries--
	if l.entries == 0 {
		delete(all, st.proxy.Group())
	}
}

// postponed returns the proxies whose next probe is postponed because their list is unused. If ok is
// true they are those whose last probe has succeeded, and otherwise those whose last probe has failed.
func (l *listState) postponed(ok bool) entrySet {
	if ok {
		return l.postponedWorking
	}
	return l.postponedFailing
}

// noteResult records how a probe of st has ended.
func (l *listState) noteResult(st *state, ok bool) {
	l.forgetResult(st)
	if !ok {
		l.failing[st] = struct{}{}
	}
}

func (l *listState) forgetResult(st *state) {
	delete(l.postponedWorking, st)
	delete(l.postponedFailing, st)
	delete(l.failing, st)
}

// mayMatch reports whether the request filter f selects a proxy in s. It returns true without
// comparing if s has too many proxies.
func (s entrySet) mayMatch(f policy.Filter) bool {
	if len(s) > maxCompared {
		return true
	}

	for st := range s {
		if st.proxy.Passes(f) {
			return true
		}
	}
	return false
}
