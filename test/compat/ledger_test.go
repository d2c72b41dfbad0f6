package compat

import (
	"context"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const (
	// century is how long every entry in a sample lasts. The ledger's clock is fake, but the file
	// store expires entries by the real clock.
	century   = 100 * 365 * 24 * time.Hour
	principal = "default"
	site      = "shop.example"
	// liftedSite is where a gateway has found a ban, which it may lift again.
	liftedSite = "lifted.example"
)

// sampleTime is when the ledger of a sample starts.
func sampleTime() time.Time { return time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC) }

// ledger is a running ledger with the fleet of the samples. The recorded samples depend on this
// file, so only add to it.
type ledger struct {
	*lease.Ledger
	t     *testing.T
	fleet *fleet.Store
	clock *clocktesting.FakeClock
	stop  func()
}

// background runs a component until stop is called or the test ends.
func background(t *testing.T, start func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- start(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-ended)
	})
	t.Cleanup(stop)
	return stop
}

// startLedger returns once the ledger has loaded s, which may be nil.
func startLedger(t *testing.T, s store.Store, hold time.Duration) *ledger {
	l := &ledger{t: t, fleet: fleet.NewStore(), clock: clocktesting.NewFakeClock(sampleTime())}
	l.put("plain", proxyOptions{})
	l.put("capped", proxyOptions{cap: 5})
	l.put("banned", proxyOptions{exit: "192.0.2.1"})
	l.put("banned-twin", proxyOptions{exit: "192.0.2.1"})
	l.put("vendor", proxyOptions{external: true})
	l.put("vendor-twin", proxyOptions{external: true})
	l.put("gone-twin", proxyOptions{exit: "192.0.2.2"})
	l.put("fast", proxyOptions{group: "pair"})
	l.put("slow", proxyOptions{group: "pair", latency: time.Second})
	l.put("rotating", proxyOptions{external: true, rotating: true})
	l.put("renewed", proxyOptions{})

	var err error
	l.Ledger, err = lease.New(lease.Options{
		Fleet: l.fleet, Clock: l.clock, Store: s, StoreSecret: "sample", StoreTimeout: time.Minute,
		CooldownWindow: century, MaxLifetime: century, StartupHold: hold,
	})
	must(t, err)

	l.stop = background(t, l.Start)
	eventually.True(t, "the ledger being ready", l.Ready)
	return l
}

type proxyOptions struct {
	exit, group string
	cap         int32
	latency     time.Duration
	external    bool
	rotating    bool
}

func named(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: "crawl", Name: name}
}

func (l *ledger) put(name string, o proxyOptions) {
	p := &fleet.Proxy{
		Key: named(name), UID: "uid-" + name, Mode: v1alpha1.ModeManaged, Provider: "local", Attempt: 1, Provisioned: true, Phase: v1alpha1.PhaseReady,
		Endpoint: fleet.Endpoint{Scheme: "http", Host: name + ".test", Port: 3128}, ExitAddress: o.exit, Cap: o.cap,
		Attributes: map[string]string{"name": name, "group": o.group},
	}

	if o.external {
		p.Mode, p.Provider, p.Attempt = v1alpha1.ModeExternal, "", 0
		p.Endpoint.Host = "vendor.test"
		p.Credentials = &provider.Credentials{Username: "customer", Password: "password", Revision: "1"}
	}
	if o.rotating {
		p.Endpoint.Host = "rotating.test"
		p.Rotating = &rotating.Spec{
			Username: "{username}[-cc-{country}]-{id}", Password: "{password}", IDs: rotating.Words(8, 36),
			MaxAgeSeconds: int64(century / time.Second), Choices: policy.Choices{"country": {"de", "us"}},
		}
	}

	subject := p.Subject()
	l.fleet.Apply(p)
	l.fleet.SetVerdict(p.Key, fleet.Verdict{Subject: subject, Health: fleet.Healthy, Latency: time.Millisecond + o.latency})
}

func (l *ledger) key(name string) fleet.LeaseKey { return l.fleet.Get(named(name)).LeaseKey() }

func (l *ledger) gatewayBans() []lease.GatewayBan {
	return []lease.GatewayBan{{Proxy: named("slow"), ID: l.key("slow").ID(), Principal: principal, Host: liftedSite}}
}

// requests returns the lease requests of the samples, by the name of the lease that each has led to.
func requests() map[string]lease.Request {
	out := map[string]lease.Request{}
	for name, r := range map[string]struct{ attribute, value, key, session, gateway string }{
		"keyed":    {attribute: "name", value: "plain", key: "idempotency-key"},
		"session":  {attribute: "name", value: "plain", session: "live", gateway: "gateway"},
		"retired":  {attribute: "name", value: "capped", session: "retired", gateway: "gateway"},
		"banned":   {attribute: "name", value: "banned"},
		"external": {attribute: "name", value: "vendor"},
		"released": {attribute: "group", value: "pair", session: "ended"},
		"gone":     {attribute: "name", value: "gone", session: "lost"},
		"exit":     {attribute: "country", value: "us", session: "exit"},
		"spent":    {attribute: "country", value: "de", session: "spent"},
	} {
		req := lease.Request{TTL: century, Principal: principal, Key: r.key, Gateway: r.gateway,
			Target:   site,
			Selector: map[string]string{r.attribute: r.value}}
		if r.key != "" {
			req.Body = [32]byte{1}
		}
		if r.session != "" {
			req.Session = lease.Session{ID: r.session, Selector: [16]byte{2}}
		}
		out[name] = req
	}
	return out
}

// fill gives the ledger every kind of state that it stores, and returns the IDs of the leases by name.
func (l *ledger) fill() map[string]string {
	t, ctx := l.t, l.t.Context()
	l.put("gone", proxyOptions{exit: "192.0.2.2"})
	l.put("capped", proxyOptions{}) // Without its cap, a startup hold does not delay it.

	ids := map[string]string{}
	for name, req := range requests() {
		granted, err := l.Acquire(ctx, req)
		must(t, err)
		ids[name] = granted.ID
	}
	ids["renewed"] = l.outlastGateway()

	l.put("capped", proxyOptions{cap: 5})
	l.fleet.Remove(named("gone"), "uid-gone")
	_, err := l.ReportGateway(ctx, lease.GatewayReport{Gateway: "gateway", Uncounted: true, Bans: l.gatewayBans()})
	must(t, err)
	must(t, l.EndSession(ctx, principal, "ended"))
	must(t, l.EndSession(ctx, principal, "retired"))
	must(t, l.Report(ctx, ids["banned"], lease.Report{Principal: principal, Result: lease.ResultBanned}))
	must(t, l.Report(ctx, ids["external"], lease.Report{Principal: principal, Result: lease.ResultRateLimited}))
	must(t, l.ReportProxy(ctx, l.key("plain"), lease.Report{Principal: principal, Result: lease.ResultRateLimited, Target: "other.example"}))
	must(t, l.Report(ctx, ids["spent"], lease.Report{Principal: principal, Result: lease.ResultBanned}))
	return ids
}

// outlastGateway returns the ID of a lease that its principal has renewed beyond the time for which
// a gateway may use it.
func (l *ledger) outlastGateway() string {
	req := lease.Request{TTL: century / 2, Principal: principal, Gateway: "gateway", Session: lease.Session{ID: "renewed"},
		Selector: map[string]string{"name": "renewed"}}
	granted, err := l.Acquire(l.t.Context(), req)
	must(l.t, err)

	_, err = l.Renew(l.t.Context(), granted.ID, principal, century)
	must(l.t, err)
	return granted.ID
}
