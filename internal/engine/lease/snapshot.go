package lease

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// snapshot is an entry for the store before it is encoded. It shares no memory with the ledger. A
// nil value deletes the key.
type snapshot struct {
	key   string
	value any
	ttl   time.Duration
}

// journalEverything marks all of the ledger's state as changed, so that the next batch writes it. Ended
// leases are left out, because the ledger keeps only a hash of their IDs. The ledger's lock is held.
func (w *writer) journalEverything() {
	l := w.ledger
	for _, r := range l.leases.byID {
		l.journal.lease(r)
	}

	for s := range l.sessions.dormant.all() {
		l.journal.session(s.name)
	}
	for c := range l.cooldowns.byEnd.all() {
		l.journal.cooldown(c)
	}

	for _, a := range l.roster.accounts {
		if len(a.bans) > 0 {
			l.journal.bans(a)
		}
	}
}

// snapshots returns the entries to write for the changes c, with their current state. The ledger's
// lock is held.
func (w *writer) snapshots(c changed, withHold bool, now time.Time) []snapshot {
	out, window := make([]snapshot, 0, c.len()+1), w.o.CooldownWindow
	for r, end := range c.leases {
		v := w.storedLease(r, end)
		if ttl := timeOf(v.Expires).Add(window).Sub(now); ttl > 0 {
			out = append(out, snapshot{leaseKey(r), v, ttl})
			r.sent = true
		} else {
			out = append(out, snapshot{key: leaseKey(r)})
		}
	}

	for name := range c.sessions {
		key := sessionPrefix + name.principal + ":" + name.key[len(sessionKeyPrefix):]
		if s := w.ledger.sessions.byName[name]; s != nil && s.lease == nil {
			out = append(out, snapshot{key, &storedSession{
				name.principal, s.id, s.selector, s.target, s.lastID, millis(s.lostUntil),
				s.left.Namespace, s.left.Name, millis(s.forget), lengthOf(s.forget.Sub(now)),
			}, s.forget.Sub(now)})
		} else {
			out = append(out, snapshot{key: key})
		}
	}

	for _, cd := range c.cooldowns {
		out = append(out, w.cooldownSnapshot(cd, now))
	}
	for a := range c.bans {
		out = append(out, bansSnapshot(a, window))
	}

	if until := w.ledger.roster.hold.until; withHold && until.After(now) {
		out = append(out, snapshot{holdKey, &storedHold{millis(until), lengthOf(until.Sub(now))}, until.Sub(now)})
	}
	return out
}

// withDeletions adds a deletion for each of keys that snapshots does not overwrite.
func withDeletions(snapshots []snapshot, keys map[string]struct{}) []snapshot {
	if len(keys) == 0 {
		return snapshots
	}

	keys = maps.Clone(keys)
	for _, s := range snapshots {
		delete(keys, s.key)
	}
	for key := range keys {
		snapshots = append(snapshots, snapshot{key: key})
	}
	return snapshots
}

func (w *writer) storedLease(r *record, end leaseEnd) *storedLease {
	a := r.account
	v := &storedLease{
		Principal: r.principal, Target: r.target, Proxy: storedProxyOf(a.key), Namespace: r.proxy.Namespace,
		Exits: [2]string{a.exits[0].ID, w.cipher.seal(a.exits[1].ID)}, Expires: millis(cmp.Or(end.at, r.expires)),
	}
	switch end.how {
	case endReleased:
		v.Ended = endedReleased
	case endGone:
		v.Ended = endedGone
	case endNone, endExpired:
		v.Name, v.Start, v.TTL, v.Key, v.Body = r.proxy.Name, millis(r.start), r.ttl.Milliseconds(), r.key.key, r.body
		v.Gateways, v.Direct, v.Retired = slices.Clone(r.gateways), r.direct, r.retired
		if len(r.gateways) > 0 && r.gatewayUntil.Before(r.expires) {
			v.GatewayUntil = millis(r.gatewayUntil)
		}
		if e := r.exit; e != nil {
			v.VendorExit = &storedVendorExit{
				Name:    e.Name,
				Number:  e.Number,
				IDs:     e.IDs,
				Choices: e.Choices,
				Expires: millis(e.Expires),
				Spent:   r.spent,
			}
		}
		if s := r.session; s != nil {
			v.Session, v.Selector = s.id, s.selector
		}
	}
	return v
}

func (w *writer) cooldownSnapshot(c *cooldown, now time.Time) snapshot {
	v, owner := &storedCooldown{
		Target:    c.target,
		Principal: c.principal,
		Result:    c.result,
		Since:     millis(c.since),
		Until:     millis(c.until),
		Length:    lengthOf(c.until.Sub(now)),
	}, c.owner.id
	v.Liftable = c.liftable
	if e := c.owner.exit; e != nil {
		v.Namespace, v.Exit = e.key.Namespace, w.cipher.seal(e.key.ID)
		owner = v.Namespace + "/" + v.Exit
	} else {
		v.Proxy = storedProxyOf(c.owner.account.key)
	}

	s := snapshot{key: cooldownPrefix + owner + ":" + c.target}
	if !c.ended() {
		s.value, s.ttl = v, c.until.Sub(now)
	}
	return s
}

func bansSnapshot(a *account, window time.Duration) snapshot {
	s := snapshot{key: bansPrefix + a.key.ID(), ttl: window}
	if len(a.bans) > 0 {
		v := &storedBans{Proxy: storedProxyOf(a.key)}
		for _, b := range a.bans {
			v.Bans = append(v.Bans, storedBan{b.lease, b.target, millis(b.at)})
		}
		s.value = v
	}
	return s
}

func encode(snapshots []snapshot) []store.Entry {
	entries := make([]store.Entry, len(snapshots))
	for i, s := range snapshots {
		entries[i] = store.Entry{Key: s.key, TTL: s.ttl}
		if s.value != nil {
			//nolint:errchkjson // invalid UTF-8 is allowed, and nothing else in these types can make encoding fail
			entries[i].Value, _ = json.Marshal(s.value, jsontext.AllowInvalidUTF8(true))
		}
	}
	return entries
}
