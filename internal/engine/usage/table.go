package usage

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// When a table of traffic series is full, it merges 1/foldedShare of a principal's series into
	// gatewayapi.Other at once, so that the series rarely have to be sorted during a broad crawl.
	foldedShare = 8
	// When a full table of traffic series makes room, it spares the 1/keptShare of a principal's
	// series that have the most traffic over the whole retention period, however idle they are now.
	keptShare = 4
)

// table holds a bounded number of time series. A new series is always stored under its own key, and
// the least busy series are merged into gatewayapi.Other to make room for it.
type table struct {
	// series is keyed by principal, and then by proxy or target.
	series map[string]map[string][]bucket
	// count is the number of series. It includes each principal's gatewayapi.Other series, which
	// may exceed the limits.
	count int
	// most is the limit on the series of all principals together.
	most int
	// mostPerOne is the limit on the series of one principal.
	mostPerOne int
}

type ownedKey struct{ principal, key string }

type bucket struct {
	// start is the beginning of the bucket's interval, as a Unix time.
	start int64
	// end is the end of the bucket's interval, as a Unix time.
	end int64
	Totals
}

func (t *table) add(principal, key string, b bucket) {
	series := t.series[principal]
	if series == nil {
		series = map[string][]bucket{}
		t.series[principal] = series
	}

	if series[key] == nil {
		t.count++
	}
	series[key] = merge(series[key], b)
}

func (t *table) remove(principal, key string) {
	delete(t.series[principal], key)
	t.count--
}

// makeRoom frees space for a new series before add is called, and returns the keys of the series
// that it has merged into gatewayapi.Other. It takes them from the asking principal if that
// principal is at its own limit, and otherwise from the principal that has the most series.
func (t *table) makeRoom(asking, key string, now time.Time) (folded []ownedKey) {
	own := t.series[asking]
	if own[key] != nil || len(own) < t.mostPerOne && t.count < t.most {
		return nil
	}

	owner := asking
	if len(own) < t.mostPerOne {
		owner = fair.Largest(t.series, func(series map[string][]bucket) int { return len(series) }, asking)
	}

	var buckets []bucket
	for _, idle := range leastBusy(t.series[owner], now) {
		buckets = append(buckets, t.series[owner][idle]...)
		t.remove(owner, idle)
		folded = append(folded, ownedKey{owner, idle})
	}

	if other := t.series[owner][gatewayapi.Other]; other != nil {
		buckets = append(buckets, other...)
		t.remove(owner, gatewayapi.Other)
	}

	slices.SortFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.start, b.start) })
	for _, b := range buckets {
		t.add(owner, gatewayapi.Other, b)
	}
	return folded
}

// leastBusy returns the keys of the series to merge into gatewayapi.Other, which are the series
// with the least traffic in the last five to ten minutes. Ranking by totals alone would let
// yesterday's sites keep out a crawl that has just begun.
func leastBusy(series map[string][]bucket, now time.Time) []string {
	type ranked struct {
		key           string
		recent, total int64
	}

	since := now.Add(-fine).Unix()
	order := make([]ranked, 0, len(series))
	for key, buckets := range series {
		if key == gatewayapi.Other {
			continue
		}

		r := ranked{key: key}
		for _, b := range buckets {
			r.total = plus(r.total, b.size())
			if b.end > since {
				r.recent = plus(r.recent, b.size())
			}
		}
		order = append(order, r)
	}

	keys := make([]string, (len(order)+foldedShare-1)/foldedShare)
	slices.SortFunc(order, func(a, b ranked) int { return cmp.Compare(b.total, a.total) })
	order = order[len(order)/keptShare:]
	slices.SortFunc(order, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.recent, b.recent), cmp.Compare(a.total, b.total))
	})
	for i := range keys {
		keys[i] = order[i].key
	}
	return keys
}

// merge adds b to the last bucket if that bucket starts no earlier than b, and otherwise appends b.
func merge(buckets []bucket, b bucket) []bucket {
	if n := len(buckets); n > 0 && buckets[n-1].start >= b.start {
		buckets[n-1].add(b.Totals)
		buckets[n-1].end = max(buckets[n-1].end, b.end)
		return buckets
	}
	return append(buckets, b)
}

// compact drops the buckets that are older than Retention, and merges the buckets that are older
// than an hour into one bucket per hour.
func (t *table) compact(now time.Time) {
	const hour = int64(time.Hour / time.Second)
	for principal, series := range t.series {
		for key, buckets := range series {
			kept := buckets[:0]
			for _, b := range buckets {
				if b.end <= now.Unix()-hour {
					b.start -= b.start % hour
				}
				if b.end > now.Add(-Retention).Unix() {
					kept = merge(kept, b)
				}
			}

			series[key] = kept
			if len(kept) == 0 {
				t.remove(principal, key)
			}
		}

		if len(series) == 0 {
			delete(t.series, principal)
		}
	}
}
