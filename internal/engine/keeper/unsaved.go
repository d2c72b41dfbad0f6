package keeper

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// unsaved holds the latest value of each key whose write the store has not confirmed.
type unsaved map[string]change

type change struct {
	value   []byte
	expires time.Time
}

func (u unsaved) add(entries []store.Entry, now time.Time) {
	for _, e := range entries {
		u[e.Key] = change{value: e.Value, expires: now.Add(e.TTL)}
	}
}

// entries returns the entries that have to be written. It forgets the values that have expired,
// which bounds the size of u during a long outage.
func (u unsaved) entries(now time.Time) (entries []store.Entry) {
	for key, c := range u {
		if c.value != nil && !c.expires.After(now) {
			delete(u, key)
			continue
		}
		entries = append(entries, store.Entry{Key: key, Value: c.value, TTL: c.expires.Sub(now)})
	}
	return entries
}
