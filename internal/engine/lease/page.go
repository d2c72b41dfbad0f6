package lease

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// position identifies an entry of a list that is sorted by proxy and then by a key.
type position struct {
	proxy types.NamespacedName
	key   string
}

// pageOfSeats returns up to limit entries that sort after the given position, and whether there are
// more. keep selects the proxies, and entries returns the entries of one proxy by key.
func pageOfSeats[T any](
	ro *roster, after position, limit int, keep func(*seat) bool, entries func(*seat) map[string]T,
) (page []T, more bool) {
	var seats []*seat
	for name, s := range ro.seats {
		if compareNames(name, after.proxy) >= 0 && keep(s) {
			seats = append(seats, s)
		}
	}

	slices.SortFunc(seats, func(a, b *seat) int { return compareNames(a.proxy.Key, b.proxy.Key) })
	for _, s := range seats {
		byKey := entries(s)
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			if s.proxy.Key == after.proxy && key <= after.key {
				continue
			}
			if len(page) == limit {
				return page, true
			}
			page = append(page, byKey[key])
		}
	}
	return page, false
}
