package lease

import (
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/store"
)

// restorer merges stored entries into a ledger. The ledger may have been serving without its store, and an entry may come twice, so
// what is in memory wins. The bounds on leases do not apply, because a lease that was dropped could exceed a cap.
type restorer struct {
	*Ledger
	// departed has accounts for the ended leases of proxies that have left. Late reports on them reach only their exits.
	departed map[fleet.LeaseKey]*account
	// inferred are the sessions that are known only from a lease that has expired. A stored session is more recent than that.
	inferred   map[*session]bool
	unreadable int
}

func newRestorer(l *Ledger) *restorer {
	return &restorer{Ledger: l, departed: map[fleet.LeaseKey]*account{}, inferred: map[*session]bool{}}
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
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.begin()
	r.journal.on = false
	for _, step := range steps {
		step(now)
	}
	r.journal.on = true
}

func decode[T any](steps []func(time.Time), e store.Entry, apply func(*T, time.Time)) ([]func(time.Time), error) {
	v := new(T)
	if err := json.Unmarshal(e.Value, v); err != nil {
		return steps, err
	}
	return append(steps, func(now time.Time) { apply(v, now) }), nil
}

// accountOf returns the account of a stored proxy. This replica's fleet may lag behind that of the last leader, so an unknown
// proxy gets the cooldown window to appear.
func (r *restorer) accountOf(p storedProxy, now time.Time) *account {
	a := r.account(p.key())
	if a.seat() == nil {
		r.stray(a, now)
	}
	return a
}

func (r *restorer) lease(id string, v *storedLease, now time.Time) {
	if r.leases[id] != nil {
		return
	}
	rec := &record{
		id: id, principal: v.Principal, target: v.Target, proxy: types.NamespacedName{Namespace: v.Namespace, Name: v.Name},
		start: timeOf(v.Start), expires: timeOf(v.Expires), ttl: time.Duration(v.TTL) * time.Millisecond,
		gateways: v.Gateways, direct: v.Direct, retired: v.Retired, sent: true,
	}
	live, key := v.Ended == "" && rec.expires.After(now), v.Proxy.key()
	// Looking for an ended lease is slow when there are many, and remembering one twice does no harm.
	if live {
		if ended, _ := r.ended.find(id, v.Principal, now); ended != nil {
			return
		}
	}
	if live || r.known[key] != nil {
		rec.account = r.accountOf(v.Proxy, now)
	} else if rec.account = r.departed[key]; rec.account == nil {
		rec.account = newAccount(key)
		r.departed[key] = rec.account
	}
	for i, exit := range v.Exits {
		if exit != "" && rec.account.exits[i] == (fleet.ExitKey{}) {
			rec.account.exits[i] = fleet.ExitKey{Namespace: v.Namespace, ID: r.exitCipher.open(exit)}
		}
	}
	if live {
		r.liveLease(rec, v, now)
		return
	}
	how, forget := endExpired, rec.expires.Add(r.o.CooldownWindow)
	if v.Ended == endedGone {
		how = endGone
	} else if v.Ended != "" {
		how = endReleased
	}
	if r.ended.add(rec, how, forget); v.Session != "" {
		r.dormantSession(&storedSession{Principal: v.Principal, ID: v.Session, Selector: v.Selector, Target: v.Target, LastLease: id, Forget: millis(forget)}, true, now)
	}
}

func (r *restorer) liveLease(rec *record, v *storedLease, now time.Time) {
	s := rec.account.seat()
	if s != nil {
		rec.proxy, rec.credentials = s.proxy.Key, s.proxy.Credentials
	}
	if name := (keyName{v.Principal, v.Key}); v.Key != "" && r.keys[name] == nil {
		rec.key, rec.body, r.keys[name] = name, v.Body, rec
	}
	if v.Session != "" {
		name := sessionName(v.Principal, v.Session)
		switch other := r.sessions[name]; {
		case other != nil && other.lease != nil && !other.lease.start.Before(rec.start):
			// The session has moved since. This lease keeps its slot until it expires.
		case other != nil && other.lease != nil:
			other.lease.session = nil
			r.attachSession(rec, name, v.Selector)
		default:
			if other != nil {
				r.dormant.remove(other)
			}
			r.attachSession(rec, name, v.Selector)
		}
	}
	rec.account.held.push(rec)
	r.live.push(rec)
	r.leases[rec.id] = rec
	r.refresh(s, now)
}

func (r *restorer) dormantSession(v *storedSession, inferred bool, now time.Time) {
	s := &session{
		name: sessionName(v.Principal, v.ID), id: v.ID, selector: v.Selector, target: v.Target, lastID: v.LastLease,
		lostUntil: timeOf(v.LostUntil), left: v.left(), forget: timeOf(v.Forget),
	}
	other := r.sessions[s.name]
	if !s.forget.After(now) || other != nil && (!r.inferred[other] || inferred && !other.forget.Before(s.forget)) {
		return
	}
	if other != nil {
		r.dormant.remove(other)
	}
	r.sessions[s.name], r.inferred[s] = s, inferred
	r.keepDormant(s)
}

func (r *restorer) cooldown(v *storedCooldown, now time.Time) {
	if !timeOf(v.Until).After(now) {
		return
	}
	var cs *cooldowns
	if v.Exit != "" {
		e := r.exit(fleet.ExitKey{Namespace: v.Namespace, ID: r.exitCipher.open(v.Exit)})
		cs, e.id = &e.cooldowns, e.key.String()
	} else {
		a := r.accountOf(v.Proxy, now)
		cs, a.id = &a.cooldowns, a.key.ID()
	}
	r.cool(cs, v.Target, v.Result, timeOf(v.Until), now)
	if c := cs.byTarget.get(v.Target); c != nil && timeOf(v.Since).Before(c.since) {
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
	if until := timeOf(v.Until); until.After(r.hold.until) {
		r.hold.until = until
	}
}
