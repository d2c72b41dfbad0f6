package lease

import (
	"cmp"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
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
	inferred   map[*session]bool
	unreadable int
}

func newRestorer(l *Ledger, cipher exitCipher) *restorer {
	return &restorer{ledger: l, cipher: cipher, departed: map[fleet.LeaseKey]*account{}, inferred: map[*session]bool{}}
}

// restore decodes entries, and then applies them under the ledger's lock.
func (r *restorer) restore(entries []store.Entry) {
	steps := make([]func(now time.Time), 0, len(entries))
	for _, e := range entries {
		var err error
		switch kind, rest, _ := strings.Cut(e.Key, ":"); kind + ":" {
		case leasePrefix:
			_, id, _ := strings.Cut(rest, ":")
			steps, err = decode(steps, e, func(v *storedLease, now time.Time) { r.lease(strings.Clone(id), v, now) })
		case sessionPrefix:
			steps, err = decode(steps, e, func(v *storedSession, now time.Time) { r.dormantSession(v, false, now) })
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
		step(now)
	}
	l.journal.on = true
}

func decode[T any](steps []func(time.Time), e store.Entry, apply func(*T, time.Time)) ([]func(time.Time), error) {
	v := new(T)
	if err := json.Unmarshal(e.Value, v); err != nil {
		return steps, err
	}
	return append(steps, func(now time.Time) { apply(v, now) }), nil
}

// accountOf returns the account (the leases, cooldowns and bans) of a proxy that a stored entry
// names. This replica's fleet may lag behind the previous leader's, so the account of an unknown
// proxy is kept for the cooldown window in case the proxy appears.
func (r *restorer) accountOf(p storedProxy, now time.Time) *account {
	return r.ledger.roster.accountOrStray(p.key(), now)
}

func (r *restorer) lease(id string, v *storedLease, now time.Time) {
	l := r.ledger
	if l.leases.byID[id] != nil {
		return
	}

	rec := &record{
		id: id, principal: v.Principal, target: v.Target,
		proxy: types.NamespacedName{Namespace: v.Namespace, Name: v.Name},
		start: timeOf(v.Start), expires: timeOf(v.Expires), ttl: time.Duration(v.TTL) * time.Millisecond,
		gateways: v.Gateways, direct: v.Direct, retired: v.Retired, sent: true,
	}
	if len(v.Gateways) > 0 {
		rec.gatewayUntil = timeOf(cmp.Or(v.GatewayUntil, v.Expires))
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
		r.liveLease(rec, v, now)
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
		}, true, now)
	}
}

func (r *restorer) liveLease(rec *record, v *storedLease, now time.Time) {
	l := r.ledger
	if s := rec.account.seat(); s != nil {
		rec.proxy = s.proxy.Key
		rec.credentials = s.proxy.Credentials
	}

	if e := v.VendorExit; e != nil {
		rec.exit = &VendorExit{
			Exit:    rotating.Exit{Name: e.Name, Number: e.Number, IDs: e.IDs, Choices: e.Choices},
			Expires: timeOf(e.Expires),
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
		if other == nil || other.lease == nil || other.lease.start.Before(rec.start) {
			l.sessions.bind(rec, name, v.Selector)
		}
	}
	l.leases.add(rec, now)
}

func (r *restorer) dormantSession(v *storedSession, inferred bool, now time.Time) {
	s := &session{
		name: sessionName(v.Principal, v.ID), id: v.ID, selector: v.Selector, target: v.Target, lastID: v.LastLease,
		lostUntil: timeOf(v.LostUntil), left: v.left(), forget: timeOf(v.Forget),
	}

	sessions := r.ledger.sessions
	other := sessions.byName[s.name]
	if !s.forget.After(now) || other != nil && (!r.inferred[other] || inferred && !other.forget.Before(s.forget)) {
		return
	}
	if other != nil {
		sessions.drop(other)
	}

	r.inferred[s] = inferred
	sessions.addDormant(s)
}

func (r *restorer) cooldown(v *storedCooldown, now time.Time) {
	if !timeOf(v.Until).After(now) {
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
		until:     timeOf(v.Until),
		liftable:  v.Liftable,
	}
	c := roster.startCooldown(set, req, now)
	if timeOf(v.Since).Before(c.since) {
		c.since = timeOf(v.Since)
	}
}

func (r *restorer) bans(v *storedBans, now time.Time) {
	if a := r.accountOf(v.Proxy, now); len(a.bans) == 0 {
		for _, b := range v.Bans[:min(len(v.Bans), maxBans)] {
			a.bans = append(a.bans, ban{b.Lease, b.Target, timeOf(b.At)})
		}
	}
}

func (r *restorer) runningHold(v *storedHold, _ time.Time) {
	if until := timeOf(v.Until); until.After(r.ledger.roster.hold.until) {
		r.ledger.roster.hold.until = until
	}
}
