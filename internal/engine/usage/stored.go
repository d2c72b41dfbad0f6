package usage

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	// keyPrefix begins every key of an Archive in the store. The key of a block continues with the
	// block's grouping, its length in hours and its start as a Unix time, as in
	// usage/site/24/1893456000.
	keyPrefix = "usage/"
	// chargedKey is the store key for the time up to which the proxies' hourly prices have been
	// charged. Its value is the byte blockVersion and then that time (meter.until), as a varint of
	// Unix nanoseconds.
	chargedKey = keyPrefix + "charged"
	// storeTTL keeps the store from expiring an entry by a clock that may be wrong. The Archive
	// deletes its entries itself.
	storeTTL = 100 * 365 * day
)

// saving tracks what an Archive has loaded from its store, and what it still has to write.
type saving struct {
	// restored collects the entries that are read from the store, until all of them have arrived.
	restored map[string][]byte
	loaded   bool
	// dirty names the blocks of usage (hours or days) that have been replaced or deleted since the
	// last write to the store.
	dirty map[period]struct{}
	// counted says that the usage of the current hour has changed since the last write to the store.
	counted bool
}

func (p period) key() string {
	return fmt.Sprintf("%s%s/%d/%d", keyPrefix, p.by, p.span/time.Hour, p.start)
}

func parsePeriod(key string) (p period, ok bool) {
	start, err := strconv.ParseInt(key[strings.LastIndexByte(key, '/')+1:], 10, 64)
	for _, by := range []By{BySite, ByGroup, byPair} {
		for _, span := range []time.Duration{time.Hour, day} {
			if p = (period{by, start, span}); err == nil && p.key() == key {
				return p, true
			}
		}
	}
	return p, false
}

func parseCharged(value []byte) (_ time.Time, ok bool) {
	if len(value) == 0 || value[0] != blockVersion {
		return time.Time{}, false
	}
	nanoseconds, n := binary.Varint(value[1:])
	if n <= 0 {
		return time.Time{}, false
	}
	return time.Unix(0, nanoseconds), true
}

// Restore implements keeper.Content.
func (a *Archive) Restore(entries []store.Entry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range entries {
		if strings.HasPrefix(e.Key, keyPrefix) {
			a.saving.restored[e.Key] = e.Value
		}
	}
}

// Loaded implements keeper.Content. It adds the stored usage to what has been counted meanwhile,
// and must be called only once.
func (a *Archive) Loaded() {
	var u unpacker
	var charged time.Time
	blocks, active := map[period][]byte{}, map[int64]struct{}{}
	for key, value := range a.takeRestored() {
		p, ok := parsePeriod(key)
		if key == chargedKey {
			charged, ok = parseCharged(value)
		} else if lines, err := u.unpack(value); ok && err == nil {
			blocks[p] = value
			if slices.ContainsFunc(lines, func(l line) bool { return l.principal != Idle }) {
				active[p.start] = struct{}{}
			}
		} else {
			ok = false
		}

		if !ok {
			a.log.Info("WARNING: an entry of the usage store cannot be read and is ignored", "key", key)
		}
	}
	a.adopt(blocks, active, charged)
}

func (a *Archive) takeRestored() map[string][]byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	restored := a.saving.restored
	a.saving.restored = map[string][]byte{}
	return restored
}

func (a *Archive) adopt(blocks map[period][]byte, active map[int64]struct{}, charged time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.advanceLocked(a.clock.Now())
	maps.Copy(a.active, active)
	for p, block := range blocks {
		if own := a.blocks[p]; own != nil {
			a.putLocked(p, combine(nil, block, own))
		} else {
			a.blocks[p] = block
		}
	}

	a.saving.loaded = true
	a.meter.outageFrom = a.correctChargesLocked(charged, active)
	a.chargeOutageLocked()
	a.ageLocked()
}

// Changes implements keeper.Content. The current hour is stored as if it ended now.
func (a *Archive) Changes(all bool, now time.Time) []store.Entry {
	c := a.takeChanges(all, now)
	for by, lines := range c.current {
		p := period{by, c.start.Unix(), time.Hour}
		if block := combine(lines, c.blocks[p]); block != nil {
			c.blocks[p] = block
		} else {
			delete(c.blocks, p)
		}
	}

	var entries []store.Entry
	for p, block := range c.blocks {
		entries = append(entries, store.Entry{Key: p.key(), Value: block, TTL: storeTTL})
	}

	if !c.charged.IsZero() {
		entries = append(entries, store.Entry{
			Key:   chargedKey,
			Value: binary.AppendVarint([]byte{blockVersion}, c.charged.UnixNano()),
			TTL:   storeTTL,
		})
	}
	return entries
}

// changes holds the usage that has to be written to the store. It is compressed without holding the
// Archive's lock.
type changes struct {
	// blocks holds the encoded usage of each hour or day that has to be written. A nil value means
	// that the stored entry is to be deleted.
	blocks map[period][]byte
	// current holds the series of the hour that begins at start. It is nil if that hour has not changed.
	current map[By][]line
	start   time.Time
	charged time.Time
}

func (a *Archive) takeChanges(all bool, now time.Time) changes {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.updateLocked(now)
	if all {
		a.markAllLocked()
	}

	c := changes{blocks: map[period][]byte{}, start: a.current.start}
	if a.saving.counted {
		c.current = a.current.settled()
		for by := range c.current {
			a.saving.dirty[period{by, c.start.Unix(), time.Hour}] = struct{}{}
		}
	}

	for p := range a.saving.dirty {
		c.blocks[p] = a.blocks[p]
	}
	if !a.meter.outageTo.IsZero() {
		c.charged = a.meter.until
	}
	clear(a.saving.dirty)
	a.saving.counted = false
	return c
}

// markAllLocked marks every block of usage (one hour or one day) as needing a write. It also marks the
// hourly blocks that have been merged into days, so that they are deleted. A store that has gone back to
// an earlier state can still have those hours, and they would count twice after the next load.
func (a *Archive) markAllLocked() {
	a.saving.counted = true
	for p := range a.blocks {
		a.saving.dirty[p] = struct{}{}
		for at := time.Unix(p.start, 0); p.span == day &&
			at.Before(earlier(p.end(), a.firstHourLocked())); at = at.Add(time.Hour) {
			a.saving.dirty[period{p.by, at.Unix(), time.Hour}] = struct{}{}
		}
	}
}
