package budget

import (
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	// keyPrefix and the ID of a Budget make the key of its account.
	keyPrefix = "budget/"
	// retention outlasts the longest period.
	retention = 32 * 24 * time.Hour
)

// Restore takes in stored entries, and ignores those that are not accounts. An entry can be passed again.
func (b *Book) Restore(entries []store.Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range entries {
		var stored account
		if id, own := strings.CutPrefix(e.Key, keyPrefix); own && json.Unmarshal(e.Value, &stored) == nil && stored.plausible() {
			*b.accountLocked(id) = stored // it replaces the few probes that were counted meanwhile
		}
	}
}

// Loaded says that all stored entries have been passed to Restore, or that there is no store.
func (b *Book) Loaded() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.loaded = true
}

// IsLoaded reports whether Loaded has been called.
func (b *Book) IsLoaded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.loaded
}

// Changes returns the entries that have changed since the last call, or all. It forgets the account of a Budget that was deleted in an
// earlier month, whose entry expires by itself.
func (b *Book) Changes(all bool, now time.Time) (entries []store.Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	month, _ := Month.Around(now)
	for id, a := range b.accounts {
		if b.specs != nil && b.specs[id] == nil && a.Month.Start.Before(month) {
			delete(b.accounts, id)
			continue
		}
		if _, dirty := b.dirty[id]; !dirty && !all {
			continue
		}
		if value, err := json.Marshal(a); err == nil {
			entries = append(entries, store.Entry{Key: keyPrefix + id, Value: value, TTL: retention})
		}
	}
	clear(b.dirty)
	return entries
}
