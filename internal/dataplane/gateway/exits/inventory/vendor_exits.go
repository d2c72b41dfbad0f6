package inventory

import (
	"iter"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxIdleExits bounds the unused exits of rotating proxies that are kept for reuse by one principal.
	maxIdleExits = 4096
	// followTime is how long an exit is kept after a request, if a redirect or a login may have to
	// use the same exit again.
	followTime = time.Minute
)

// VendorExit is one exit of a rotating proxy. A session gets its exit from the operator, and the
// gateway makes all other exits.
type VendorExit struct {
	rotating.Exit
	Proxy *Proxy
	// Record is what the gateway's traffic has shown about the exit.
	Record judgement.VendorID

	principal string
	// host is the target host for which the gateway has created the exit. It is empty for the exit
	// of a session.
	host    string
	expires time.Time
	// users counts the tries and leases that have the exit.
	users int
	state vendorExitState
	// loss says why the exit was taken out of use while it still had users.
	loss exitLoss
	// neededUntil is until when the exit is kept because a redirect, or a client that has logged in
	// to the site, may need the same address again.
	neededUntil time.Time
	// reuse says which requests may reuse the exit. It is zero if no other request may.
	reuse ReuseKey
	// base is the proxy's Spec from which the field spec was copied. The copy is made again when
	// the proxy has a new Spec.
	base *Spec
	// spec is a copy of base with the credentials for this exit filled in.
	spec *Spec
}

type vendorExitState uint8

const (
	usable vendorExitState = iota
	// spent means that the exit must not be used again.
	spent
	// banned means that the exit must not be used again, and that its connections must be closed at
	// once.
	banned
)

// exitLoss says why an exit was given up. It is zero for an exit that has not been given up.
type exitLoss uint8

const (
	// givenUp means that the exit was given up in any way other than by GiveUpAsBroken.
	givenUp exitLoss = iota + 1
	broken
)

// IsBroken reports whether e was given up because its connections have failed.
func (e *VendorExit) IsBroken() bool { return e.loss == broken }

// WasGivenUp reports whether e was taken out of use in any way other than by GiveUpAsBroken, for
// example because of a site's rejection or a report.
func (e *VendorExit) WasGivenUp() bool { return e.loss == givenUp }

// IsUsable reports whether neither the gateway nor the operator has given e up.
func (e *VendorExit) IsUsable() bool { return e.state == usable }

// HasExpired reports whether the vendor no longer keeps the address of e.
func (e *VendorExit) HasExpired(now time.Time) bool { return !e.expires.After(now) }

// KeepForReturn keeps e for followTime, because a redirect, or a client that has logged in to the
// site, may soon need the same address again.
func (e *VendorExit) KeepForReturn(now time.Time) { e.neededUntil = now.Add(followTime) }

// ReuseKey is equal for inspected requests that can reuse each other's exits.
type ReuseKey struct {
	proxy    *Proxy
	login    gatewayapi.Digest
	selector string
	site     string
	// session is the client's session. It is empty unless the gateway has found by itself that the
	// proxy rotates.
	session string
}

// ReuseKeyOf returns the key for the requests of c through p to the site with that site.Site.Key.
func ReuseKeyOf(c *Client, p *Proxy, site string) ReuseKey {
	return ReuseKey{proxy: p, login: c.Password, selector: c.Selector, session: c.Session, site: site}
}

// VendorExits has the exits of vendors that are in use or idle.
type VendorExits struct {
	transport *transport.Transport
	reportDue timing.Signal
	forgotten func(*VendorExit)

	byName map[string]*VendorExit
	// idle has the exits that no request uses. Reusing an exit saves a TLS handshake, which the
	// vendor charges for.
	idle fair.LRU[*VendorExit, bool]
	// reusable has the same exits as idle, by their ReuseKey and with the most recently used last.
	reusable map[ReuseKey][]*VendorExit
	// givenUp has the exits of sessions that this gateway has taken out of use, until the next
	// report tells the operator.
	givenUp []gatewayapi.SpentExit
	// notices counts the operator's notices that an exit must not be used again.
	notices uint64
}

func newVendorExits(o *Options) *VendorExits {
	return &VendorExits{
		transport: o.Transport, reportDue: o.ReportDue, forgotten: o.Forgotten,
		byName: map[string]*VendorExit{}, reusable: map[ReuseKey][]*VendorExit{},
	}
}

// Order describes the exit that VendorExits.Make should create.
type Order struct {
	Proxy     *Proxy
	Principal string
	Host      string
	// Selectors choose among what the vendor offers, such as countries.
	Selectors []map[string]string
	// Reuse says which requests may reuse the exit. It is zero if no other request may.
	Reuse ReuseKey
}

// Make returns a new exit of a rotating proxy. The caller must then call Use for it.
func (all *VendorExits) Make(o *Order, now time.Time) *VendorExit {
	p, rotation := o.Proxy, o.Proxy.Rotation()
	return all.add(&VendorExit{
		Exit: rotation.NewExit(p.ids.Next(rotation.IDs), o.Selectors...), Proxy: p,
		principal: o.Principal, host: o.Host, expires: now.Add(rotation.MaxAge()), reuse: o.Reuse,
	})
}

func (all *VendorExits) add(e *VendorExit) *VendorExit {
	all.byName[e.Name] = e
	e.Proxy.ids.Hold(e.Number)
	return e
}

// Find returns the exit with that name, or nil.
func (all *VendorExits) Find(name string) *VendorExit { return all.byName[name] }

// Idle yields the idle exits with that key, the most recently used first.
func (all *VendorExits) Idle(key ReuseKey) iter.Seq2[int, *VendorExit] {
	return slices.Backward(all.reusable[key])
}

// Use increases the count of the tries and leases that use e, which can be nil.
func (all *VendorExits) Use(e *VendorExit) {
	if e != nil {
		all.removeIdle(e)
		e.users++
	}
}

// useGranted returns the exit of the rotating proxy p that the operator has granted to a session,
// and increases its count of users.
func (all *VendorExits) useGranted(
	granted *gatewayapi.VendorExit, p *Proxy, principal string, now time.Time,
) *VendorExit {
	e := all.byName[granted.Name]
	if e == nil {
		e = all.add(&VendorExit{
			Exit:      granted.Exit,
			Proxy:     p,
			principal: principal,
			expires:   now.Add(granted.Left.Duration()),
		})
	}

	all.Use(e)
	return e
}

// Release undoes Use. An exit without users becomes idle, or is forgotten.
func (all *VendorExits) Release(e *VendorExit, now time.Time) {
	if e == nil {
		return
	}

	e.users--
	switch {
	case e.users > 0:
	case !e.IsUsable(), e.reuse == ReuseKey{}, e.HasExpired(now):
		all.forget(e)
	default:
		all.idle.Put(e.principal, e, true, 1)
		all.reusable[e.reuse] = append(all.reusable[e.reuse], e)
		if all.idle.Held(e.principal) > maxIdleExits {
			all.forget(all.idle.Oldest(e.principal))
		}
	}
}

func (all *VendorExits) removeIdle(e *VendorExit) {
	if !all.idle.Get(e) {
		return
	}
	all.idle.Delete(e)
	all.reusable[e.reuse] = slices.DeleteFunc(all.reusable[e.reuse], func(other *VendorExit) bool { return other == e })
	if len(all.reusable[e.reuse]) == 0 {
		delete(all.reusable, e.reuse)
	}
}

// forget removes all that is kept about e, which has no users.
func (all *VendorExits) forget(e *VendorExit) {
	e.state = max(e.state, spent)
	all.removeIdle(e)
	delete(all.byName, e.Name)
	e.Proxy.ids.Release(e.Number)
	all.forgotten(e)
	all.transport.DropExit(e.Name)
}

// Sweep forgets the idle exits that have expired.
func (all *VendorExits) Sweep(now time.Time) {
	for e := range all.idle.All() {
		if e.HasExpired(now) {
			all.forget(e)
		}
	}
}

// GiveUp takes e, which can be nil, out of use because of what this gateway has seen. If a session
// uses e, the operator then moves that session to another exit.
func (all *VendorExits) GiveUp(e *VendorExit) {
	if e == nil || !e.IsUsable() {
		return
	}
	all.retire(e, spent)
	if e.host == "" {
		all.givenUp = append(all.givenUp, gatewayapi.SpentExit{Name: e.Name, Principal: e.principal})
		all.reportDue.Send()
	}
}

// GiveUpAsBroken is GiveUp for an exit whose connections fail.
func (all *VendorExits) GiveUpAsBroken(e *VendorExit) {
	if e != nil && e.IsUsable() {
		all.GiveUp(e)
		e.loss = broken
	}
}

// Renew gives up e, which can be nil, unless a request may have to return to it. The next request
// then gets a new exit, which costs only a handshake.
func (all *VendorExits) Renew(e *VendorExit, now time.Time) {
	if e != nil && !e.neededUntil.After(now) {
		all.GiveUp(e)
	}
}

// GiveUpIfFixed gives up all exits of p if p no longer counts as rotating. Those exits are
// connections that were assumed to have addresses of their own.
func (all *VendorExits) GiveUpIfFixed(p *Proxy) {
	if p.Rotation() != nil {
		return
	}
	for _, e := range all.byName {
		if e.Proxy == p {
			all.GiveUp(e)
		}
	}
}

// TakeGivenUp returns and clears the list of sessions' exits that this gateway has taken out of
// use. The next report tells the operator that they must not be used again.
func (all *VendorExits) TakeGivenUp() []gatewayapi.SpentExit {
	givenUp := all.givenUp
	all.givenUp = nil
	return givenUp
}

// KeepGivenUp undoes TakeGivenUp for a report that was not delivered. It needs no bound, because a
// session gets no further exit while the operator is away.
func (all *VendorExits) KeepGivenUp(exits []gatewayapi.SpentExit) {
	all.givenUp = append(all.givenUp, exits...)
}

func (all *VendorExits) retire(e *VendorExit, state vendorExitState) {
	e.state = max(e.state, state)
	e.loss = max(e.loss, givenUp)
	if all.idle.Get(e) {
		all.forget(e)
	}
}

// apply takes the exits out of use that, according to the operator's notice s, must not be used again.
func (all *VendorExits) apply(s gatewayapi.SpentExit) {
	all.notices++
	state := spent
	if s.Banned {
		state = banned
	}

	if s.Name != "" {
		if e := all.byName[s.Name]; e != nil && e.principal == s.Principal {
			all.retire(e, state)
		}
		return
	}

	for _, e := range all.byName {
		if e.host != "" && e.principal == s.Principal && e.Proxy.Spec.Name == s.Proxy &&
			(policy.Target{Host: e.host}).CoveredBy(s.Target) {
			all.retire(e, state)
		}
	}
}
