package losses

import (
	"cmp"
	"maps"
	"slices"
)

// bounds limit the memory that a list of lost URLs uses.
type bounds struct {
	// listed bounds the number of losses (requests that got no page) whose URLs are kept.
	listed int
	// listedBytes bounds the total bytes of the losses whose URLs are kept.
	listedBytes int
	// unlisted bounds the losses that are kept only as hashes, because there is no room for their
	// URLs. Beyond that bound, each failed request counts as a loss, even if a retry succeeds.
	unlisted int
}

// list has the losses (requests that got no page), keyed by the hash of the request.
type list struct {
	most        bounds
	listed      map[uint64]listing
	listedBytes int
	unlisted    map[uint64]struct{}
	// untracked counts the losses that are kept neither by URL nor by hash, so that no later
	// request can clear them.
	untracked int64
	// additions counts the calls of add.
	additions int64
}

type listing struct {
	Loss
	// order is the sequence number of the URL's first failure.
	order int64
}

func newList(most bounds) list {
	return list{most: most, listed: map[uint64]listing{}, unlisted: map[uint64]struct{}{}}
}

func (l *list) has(key uint64) bool {
	_, isListed := l.listed[key]
	_, isUnlisted := l.unlisted[key]
	return isListed || isUnlisted
}

// causeOf returns the cause of a loss, or Failed if that was not kept.
func (l *list) causeOf(key uint64) Cause { return cmp.Or(l.listed[key].Cause, Failed) }

func (l *list) add(key uint64, loss Loss) {
	l.additions++
	earlier, isListed := l.listed[key]
	_, isUnlisted := l.unlisted[key]
	switch {
	case isListed:
		l.listed[key] = listing{Loss: loss, order: earlier.order}
	case isUnlisted:
	case len(l.listed) < l.most.listed && l.listedBytes+loss.size() <= l.most.listedBytes:
		l.listed[key] = listing{Loss: loss, order: l.additions}
		l.listedBytes += loss.size()
	case len(l.unlisted) < l.most.unlisted:
		l.unlisted[key] = struct{}{}
	default:
		l.untracked++
	}
}

func (l *list) remove(key uint64) {
	earlier := l.listed[key]
	l.listedBytes -= earlier.size()
	delete(l.listed, key)
	delete(l.unlisted, key)
}

// List has the number of URLs that the client has failed to get, and those of the URLs that were kept.
type List struct {
	Count int64 `json:"count"`
	// Unlisted is how many of the losses in Count have no entry in URLs.
	Unlisted int64 `json:"unlisted"`
	// URLs has the lost URLs in the order of their first failures. Each has the cause of its last
	// failure.
	URLs []Loss `json:"urls"`
}

func (l *list) report() List {
	r := List{Unlisted: int64(len(l.unlisted)) + max(l.untracked, 0), URLs: make([]Loss, 0, len(l.listed))}
	r.Count = int64(len(l.listed)) + r.Unlisted
	for _, item := range slices.SortedFunc(maps.Values(l.listed), func(a, b listing) int {
		return cmp.Compare(a.order, b.order)
	}) {
		r.URLs = append(r.URLs, item.Loss)
	}
	return r
}
