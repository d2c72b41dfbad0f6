package budget

import (
	"encoding/json/v2"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	// keyPrefix and the ID of a Budget make the key of its account.
	keyPrefix = "budget/"
	// retention is how long the store keeps the record of a Budget's spending. It is much longer
	// than a Budget's longest period, a month, because a file expires its entries by the operator's
	// clock. A start with the wrong month or year must not lose the record.
	retention = 400 * 24 * time.Hour
)

// Restore loads accounts from stored entries, and ignores the entries that are not accounts. The
// same entry may be passed more than once.
func (b *Book) Restore(entries []store.Entry) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, e := range entries {
		var stored account
		if id, own := strings.CutPrefix(e.Key, keyPrefix); own &&
			json.Unmarshal(e.Value, &stored) == nil && stored.plausible() {
			// The stored spending replaces that of the status, and the cost of the few health probes
			// that were counted before it was loaded.
			stored.ignoresStatus = true
			*b.accountLocked(id) = stored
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

// Changes returns the store entries of the accounts that have changed since the last call, or of
// all accounts if all is true. It forgets the account of a Budget that was deleted in an earlier
// month, because that entry expires from the store by itself.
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
