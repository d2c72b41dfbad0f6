package health

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// maxCompared bounds the entries of one list that are compared with the filter of a rejected
// request while the engine's lock is held.
const maxCompared = 256

// listState is the state that the entries of an imported list share. An entry whose spec sets a
// probe interval belongs to no listState.
type listState struct {
	entries int
	// tier is the tier of the entry that was added or changed last. An import gives all entries the
	// same tier.
	tier policy.Tier
	// usedAt is when the list was first seen or last used.
	usedAt time.Duration
	// failing has the entries whose last probe has failed.
	failing entrySet
	// postponedWorking has the entries whose next probe is postponed and whose last probe has succeeded.
	postponedWorking entrySet
	// postponedFailing has the entries whose next probe is postponed and whose last probe has failed.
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

// postponed returns the postponed entries whose last probe has succeeded if ok is true, or has
// failed if ok is false.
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

// mayMatch reports whether f selects an entry. It assumes so if there are too many entries to compare.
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
