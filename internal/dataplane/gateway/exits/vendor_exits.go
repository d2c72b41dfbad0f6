package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxSitesPerExit bounds the sites whose evidence is removed with an exit. At further ones it expires by itself.
	maxSitesPerExit = 8
	// maxIdleExits bounds the idle exits of one principal.
	maxIdleExits = 4096
)

// vendorExit is one exit of a rotating proxy. A session gets its exit from the operator, and the gateway makes all others.
type vendorExit struct {
	rotating.Exit
	proxy     *proxy
	principal string
	// host is the one that the exit was made for, or empty if it is a session's.
	host    string
	expires time.Time
	// users counts the tries and leases that have the exit.
	users int
	state vendorExitState
	// responses counts those to clients. neededUntil is how long a redirect or a login may return to it.
	responses   int
	neededUntil time.Time
	// reuse is zero if no other request may have the exit.
	reuse reuseKey
	// sites have evidence about the exit.
	sites []blocks.Key
	// spec is base with the finished credentials.
	base, spec *spec
}

type vendorExitState uint8

const (
	usable vendorExitState = iota
	// spent means that the exit must not be used again, and banned also that its connections must be closed at once.
	spent
	banned
)

func (e *vendorExit) addSite(key blocks.Key) {
	if len(e.sites) < maxSitesPerExit && !slices.Contains(e.sites, key) {
		e.sites = append(e.sites, key)
	}
}

// reuseKey is equal for inspected requests without a session that can reuse each other's exits.
type reuseKey struct {
	proxy          *proxy
	login          gatewayapi.Digest
	selector, site string
	// session is empty unless the proxy was found to rotate.
	session string
}

// vendorExits are the exits that are in use or idle.
type vendorExits struct {
	known     *blocks.Table
	quality   *quality.Table
	transport *transport.Transport
	reportDue timing.Signal

	byName map[string]*vendorExit
	// idle has the exits that no request uses, and reusable the same with the most recently used last. Reusing one saves a TLS handshake,
	// which the vendor charges for.
	idle     fair.LRU[*vendorExit, bool]
	reusable map[reuseKey][]*vendorExit
	// givenUp has the exits of sessions for the next report, and notices counts those that the operator has announced as spent.
	givenUp []gatewayapi.SpentExit
	notices uint64
}

func (all *vendorExits) add(e *vendorExit) *vendorExit {
	all.byName[e.Name] = e
	e.proxy.ids.Hold(e.Number)
	return e
}

// use counts a user of e, which can be nil.
func (all *vendorExits) use(e *vendorExit) {
	if e != nil {
		all.removeIdle(e)
		e.users++
	}
}

// useGranted returns the exit that the operator has given a session on p, and counts a user of it.
func (all *vendorExits) useGranted(granted *gatewayapi.VendorExit, p *proxy, principal string, now time.Time) *vendorExit {
	e := all.byName[granted.Name]
	if e == nil {
		e = all.add(&vendorExit{Exit: granted.Exit, proxy: p, principal: principal, expires: now.Add(granted.Left.Duration())})
	}
	all.use(e)
	return e
}

// release undoes use. An exit without users becomes idle or is forgotten.
func (all *vendorExits) release(e *vendorExit, now time.Time) {
	if e == nil {
		return
	}
	e.users--
	switch {
	case e.users > 0:
	case e.state != usable || e.reuse == (reuseKey{}) || !e.expires.After(now):
		all.forget(e)
	default:
		all.idle.Put(e.principal, e, true, 1)
		all.reusable[e.reuse] = append(all.reusable[e.reuse], e)
		if all.idle.Held(e.principal) > maxIdleExits {
			all.forget(all.idle.Oldest(e.principal))
		}
	}
}

func (all *vendorExits) removeIdle(e *vendorExit) {
	if !all.idle.Get(e) {
		return
	}
	all.idle.Delete(e)
	all.reusable[e.reuse] = slices.DeleteFunc(all.reusable[e.reuse], func(other *vendorExit) bool { return other == e })
	if len(all.reusable[e.reuse]) == 0 {
		delete(all.reusable, e.reuse)
	}
}

// forget removes all that is kept about e, which has no users.
func (all *vendorExits) forget(e *vendorExit) {
	e.state = max(e.state, spent)
	all.removeIdle(e)
	delete(all.byName, e.Name)
	e.proxy.ids.Release(e.Number)
	for _, key := range e.sites {
		all.known.Get(key).Observe(blocks.Disposal{ID: e.Name}, time.Time{})
		if record := all.quality.Find(quality.Key{Namespace: key.Namespace, Site: key.Site, Tier: e.proxy.spec.Tier, Vendor: e.proxy.spec.ID}); record != nil {
			record.Speeds.Forget(e.Name)
		}
	}
	all.transport.DropExit(e.Name)
}

func (all *vendorExits) sweep(now time.Time) {
	for e := range all.idle.All() {
		if !e.expires.After(now) {
			all.forget(e)
		}
	}
}

// giveUp takes e, which can be nil, out of use because of what this gateway has seen. The operator then moves its session, if any.
func (all *vendorExits) giveUp(e *vendorExit) {
	if e == nil || e.state != usable {
		return
	}
	all.retire(e, spent)
	if e.host == "" {
		all.givenUp = append(all.givenUp, gatewayapi.SpentExit{Name: e.Name, Principal: e.principal})
		all.reportDue.Send()
	}
}

func (all *vendorExits) retire(e *vendorExit, state vendorExitState) {
	e.state = max(e.state, state)
	if all.idle.Get(e) {
		all.forget(e)
	}
}

// apply takes the exits that the operator has announced out of use.
func (all *vendorExits) apply(s gatewayapi.SpentExit) {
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
		if e.host != "" && e.principal == s.Principal && e.proxy.spec.Name == s.Proxy && (policy.Target{Host: e.host}).CoveredBy(s.Target) {
			all.retire(e, state)
		}
	}
}
