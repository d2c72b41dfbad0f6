package lease

import (
	"cmp"
	"encoding/json/v2"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// restorer merges stored entries into a ledger. The ledger may have been serving without its store,
// and an entry may come twice, so the state in memory takes precedence. The limits on leases and
// cooldowns do not apply, because nothing that was acknowledged may be lost.
type restorer struct {
	ledger *Ledger
	cipher exitCipher
	// departed holds placeholder accounts for the restored ended leases whose proxies have left the
	// fleet. A late report on such a lease affects only the proxy's exits.
	departed map[fleet.LeaseKey]*account
	// inferred marks the sessions that are known only from a lease that has expired. A session's
	// own stored entry is more recent, and so replaces an inferred session.
	inferred map[*session]bool
	// storedStarts has the stored start of each lease whose start lay in the future. All of those
	// leases now start at the load, so only this tells which of them is the newer.
	storedStarts map[*record]time.Time
	// misdated gets the keys of the entries whose times were corrected.
	misdated map[string]struct{}
	// holdUntil is the end of the stored startup hold, or zero if the store has none.
	holdUntil  time.Time
	unreadable int
}

func newRestorer(l *Ledger, cipher exitCipher, misdated map[string]struct{}) *restorer {
	return &restorer{
		ledger: l, cipher: cipher, misdated: misdated,
		departed:     map[fleet.LeaseKey]*account{},
		inferred:     map[*session]bool{},
		storedStarts: map[*record]time.Time{},
	}
}

// restoreStep applies the decoded entry with the given key.
type restoreStep struct {
	key   string
	apply func(*entryTimes)
}

// restore decodes entries, and then applies them under the ledger's lock.
func (r *restorer) restore(entries []store.Entry) {
	steps := make([]restoreStep, 0, len(entries))
	for _, e := range entries {
		var err error
		switch kind, rest, _ := strings.Cut(e.Key, ":"); kind + ":" {
		case leasePrefix:
			_, id, _ := strings.Cut(rest, ":")
			steps, err = decode(steps, e, func(v *storedLease, t *entryTimes) { r.lease(strings.Clone(id), v, t) })
		case sessionPrefix:
			steps, err = decode(steps, e, func(v *storedSession, t *entryTimes) { r.dormantSession(v, false, t) })
		case cooldownPrefix:
			steps, err = decode(steps, e, r.cooldown)
		case bansPrefix:
			steps, err = decode(steps, e, r.bans)
		case holdKey:
			steps, err = decode(steps, e, r.runningHold)
		}

		if err != nil {
			r.unreadable++
		}
	}

	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.begin()
	l.journal.on = false
	for _, step := range steps {
		times := entryTimes{now: now}
		step.apply(&times)
		if times.corrected {
			r.misdated[step.key] = struct{}{}
		}
	}
	l.journal.on = true
}

func decode[T any](steps []restoreStep, e store.Entry, apply func(*T, *entryTimes)) ([]restoreStep, error) {
	v := new(T)
	if err := json.Unmarshal(e.Value, v); err != nil {
		return steps, err
	}
	return append(steps, restoreStep{e.Key, func(t *entryTimes) { apply(v, t) }}), nil
}

// accountOf returns the account (the leases, cooldowns and bans) of a proxy that a stored entry
// names. This replica's fleet may lag behind the previous leader's, so the account of an unknown
// proxy is kept for the cooldown window in case the proxy appears.
func (r *restorer) accountOf(p storedProxy, now time.Time) *account {
	return r.ledger.roster.accountOrStray(p.key(), now)
}

func (r *restorer) lease(id string, v *storedLease, t *entryTimes) {
	l, now := r.ledger, t.now
	if l.leases.byID[id] != nil {
		return
	}

	ttl := durationOf(v.TTL) // 0 for a lease that has ended early
	rec := &record{
		id: id, principal: v.Principal, target: v.Target,
		proxy: types.NamespacedName{Namespace: v.Namespace, Name: v.Name},
		start: t.past(v.Start), expires: t.end(v.Expires, ttl), ttl: ttl,
		gateways: v.Gateways, direct: v.Direct, retired: v.Retired, sent: true,
	}
	if len(v.Gateways) > 0 {
		rec.gatewayUntil = t.end(cmp.Or(v.GatewayUntil, v.Expires), ttl)
	}

	live, key := v.Ended == "" && rec.expires.After(now), v.Proxy.key()
	// A stored lease that looks live is skipped if this ledger has already ended it. A stored lease
	// that has ended is not looked up: the search is slow when there are many ended leases, and
	// remembering one twice does no harm.
	if live {
		if ended, _ := l.leases.ended.find(id, v.Principal, now); ended != nil {
			return
		}
	}

	if live || l.roster.known[key] != nil {
		rec.account = r.accountOf(v.Proxy, now)
	} else if rec.account = r.departed[key]; rec.account == nil {
		rec.account = newAccount(key)
		r.departed[key] = rec.account
	}

	for i, exit := range v.Exits {
		if exit != "" && rec.account.exits[i] == (fleet.ExitKey{}) {
			rec.account.exits[i] = fleet.ExitKey{Namespace: v.Namespace, ID: r.cipher.open(exit)}
		}
	}

	if live {
		r.liveLease(rec, v, t)
		return
	}

	how, forget := endExpired, rec.expires.Add(l.o.CooldownWindow)
	if v.Ended == endedGone {
		how = endGone
	} else if v.Ended != "" {
		how = endReleased
	}

	l.leases.ended.add(rec, how, forget)
	if v.Session != "" {
		r.dormantSession(&storedSession{
			Principal: v.Principal,
			ID:        v.Session,
			Selector:  v.Selector,
			Target:    v.Target,
			LastLease: id,
			Forget:    millis(forget),
		}, true, t)
	}
}

func (r *restorer) liveLease(rec *record, v *storedLease, t *entryTimes) {
	l := r.ledger
	if start := timeOf(v.Start); start.After(t.now) {
		r.storedStarts[rec] = start
	}

	if s := rec.account.seat(); s != nil {
		rec.proxy = s.proxy.Key
		rec.credentials = s.proxy.Credentials
	}

	if e := v.VendorExit; e != nil {
		rec.exit = &VendorExit{
			Name: e.Name, Number: e.Number, IDs: e.IDs, Choices: e.Choices,
			Expires: t.end(e.Expires, durationOf(e.Expires-v.Start)),
		}
		rec.spent = e.Spent
	}

	if name := (keyName{v.Principal, v.Key}); v.Key != "" && l.leases.byKey[name] == nil {
		rec.key = name
		rec.body = v.Body
	}

	if v.Session != "" {
		name := sessionName(v.Principal, v.Session)
		other := l.sessions.byName[name]
		// If a session has two live leases, the newer becomes the session's lease. The older lease
		// only keeps its slot on the proxy until it expires.
		if other == nil || other.lease == nil || r.storedStart(other.lease).Before(r.storedStart(rec)) {
			l.sessions.bind(rec, name, v.Selector)
		}
	}
	l.leases.add(rec, t.now)
}

func (r *restorer) storedStart(rec *record) time.Time { return cmp.Or(r.storedStarts[rec], rec.start) }

func (r *restorer) dormantSession(v *storedSession, inferred bool, t *entryTimes) {
	length := v.longest(&r.ledger.o)
	s := &session{
		name: sessionName(v.Principal, v.ID), id: v.ID, selector: v.Selector, target: v.Target, lastID: v.LastLease,
		lostUntil: t.end(v.LostUntil, length), left: v.left(), forget: t.end(v.Forget, length),
	}

	sessions := r.ledger.sessions
	other := sessions.byName[s.name]
	if !s.forget.After(t.now) || other != nil && (!r.inferred[other] || inferred && !other.forget.Before(s.forget)) {
		return
	}
	if other != nil {
		sessions.drop(other)
	}

	r.inferred[s] = inferred
	sessions.addDormant(s)
}

func (r *restorer) cooldown(v *storedCooldown, t *entryTimes) {
	now, until := t.now, t.end(v.Until, v.longest())
	if !until.After(now) {
		return
	}

	roster := r.ledger.roster
	var set *cooldownSet
	if v.Exit != "" {
		set = &roster.exits.get(fleet.ExitKey{Namespace: v.Namespace, ID: r.cipher.open(v.Exit)}).cooldowns
	} else {
		set = &r.accountOf(v.Proxy, now).cooldowns
	}

	req := cooldownRequest{
		principal: v.Principal,
		overflow:  exceed,
		target:    v.Target,
		result:    v.Result,
		until:     until,
		liftable:  v.Liftable,
	}
	c := roster.startCooldown(set, req, now)
	c.since = earlier(c.since, t.past(v.Since))
}

func (r *restorer) bans(v *storedBans, t *entryTimes) {
	if a := r.accountOf(v.Proxy, t.now); len(a.bans) == 0 {
		for _, b := range v.Bans[:min(len(v.Bans), maxBans)] {
			a.bans = append(a.bans, ban{b.Lease, b.Target, t.past(b.At)})
		}
	}
}

func (r *restorer) runningHold(v *storedHold, t *entryTimes) {
	r.holdUntil = t.end(v.Until, v.longest(&r.ledger.o))
	if r.holdUntil.After(r.ledger.roster.hold.until) {
		r.ledger.roster.hold.until = r.holdUntil
	}
}
