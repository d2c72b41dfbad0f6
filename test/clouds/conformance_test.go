package clouds

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

func TestConformance_AtOnce(t *testing.T) { conforms(t, fakecloud.Options{PageSize: 2}, declared) }

func TestConformance_WithDelaysAndAManagedFirewall(t *testing.T) {
	conforms(t, fakecloud.Options{Show: 20 * time.Second, Boot: 30 * time.Second, Delete: 15 * time.Second, PageSize: 2}, managed)
}

func conforms(t *testing.T, opts fakecloud.Options, firewall string) {
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			opts := opts
			if kind == fakecloud.Hetzner {
				// A repeated Create correctly fails while a server whose owner cannot be read has
				// the name. The suite's rules about late visibility set their own delay.
				opts.Show = 0
			}

			skipped := []string{
				// Credentials are in the cloud-init, and the clouds stream no changes.
				"update-credentials-changes-them", "update-credentials-spares-others",
				"watch-ends-with-its-context", "watch-tells-only-of-own", "watch-tells-what-comes", "watch-tells-what-ends", "watch-tells-what-is-gone", "watch-tells-what-is-there",
				// Disks and addresses end with their machine.
				"get-shows-what-parts-are-left",
			}
			if kind != fakecloud.Hetzner {
				// Without unique names, only the send window keeps two attempts apart.
				skipped = append(skipped, "create-judges-who-was-faster")
			}
			if kind == fakecloud.DigitalOcean {
				// The operator sends each attempt once.
				skipped = append(skipped, "create-concurrently-makes-one")
			}

			providertest.Run(providertest.Skipping(t, skipped...), func(t providertest.T) *providertest.Env {
				w := newWorld(t, kind, opts)
				w.extra = firewall
				return w.env()
			})
		})
	}
}

// The suite counts goroutines, so no test of this package is parallel.
func TestConformance_Checker(t *testing.T) {
	tier.Full(t, "it waits for real timeouts")
	for _, kind := range fakecloud.Kinds() {
		t.Run(string(kind), func(t *testing.T) {
			providertest.RunChecker(providertest.Skipping(t), func(t providertest.T) *providertest.CheckerEnv {
				return newWorld(t, kind, fakecloud.Options{}).checkerEnv()
			})
		})
	}
}

func (w *world) env() *providertest.Env {
	bad := func(field, value string, change func(*provider.CreateRequest)) providertest.Invalid {
		req := w.request()
		change(&req)
		return providertest.Invalid{Request: req, Field: field, Value: value}
	}
	create := func(f fakecloud.Fault) { w.once(fakecloud.OpCreate, f) }
	id := w.ref(w.request()).ID

	env := &providertest.Env{
		Provider: w.providerOf, Owner: owner, Request: w.request, Window: w.window, Leftovers: w.leftovers, Many: 7,
		Invalid: []providertest.Invalid{
			bad("placement.zone", "nowhere", func(r *provider.CreateRequest) { r.Placement.Zone = "nowhere" }),
			bad("placement.region", "../x", func(r *provider.CreateRequest) { r.Placement.Region = "../x" }),
			bad("placement.machineType", "", func(r *provider.CreateRequest) { r.Placement.MachineType = "" }),
			bad("placement.image", "Ubuntu 24", func(r *provider.CreateRequest) { r.Placement.Image = "Ubuntu 24" }),
			bad("port", "70000", func(r *provider.CreateRequest) { r.Port = 70000 }),
			bad("name", "proxy-other", func(r *provider.CreateRequest) { r.Name = "proxy-other" }),
			bad("cloudInit", "65537", func(r *provider.CreateRequest) { r.CloudInit = strings.Repeat("#", 65537) }),
		},
		ForeignIDs:   []string{strings.Replace(id, "/", "/0", 1), w.Kind.ID("us-east-1a", "other")},
		MalformedIDs: []string{path.Dir(id) + "/"},
		Wait:         func(ctx context.Context) error { w.clock.Step(10 * time.Second); return ctx.Err() },
		Advance:      w.clock.Step,
		HoldBoot:     w.HoldBoot,
		HoldCreate:   w.hold(fakecloud.OpFind), HoldGet: w.hold(fakecloud.OpFind), HoldDelete: w.hold(fakecloud.OpDelete),
		LoseAnswer: func() { create(fakecloud.Fault{Lost: true}) },
		ArriveLate: func(d time.Duration) { create(fakecloud.Fault{ArriveAfter: d}) },
		ShowLate:   func(d time.Duration) { create(fakecloud.Fault{ShowAfter: d}) },
		FailLate: func(class error, leave bool) {
			why := map[error]fakecloud.Refusal{provider.ErrQuotaExceeded: fakecloud.StockOut, provider.ErrPermanent: fakecloud.Invalid}[class]
			create(fakecloud.Fault{FailLate: why, Leave: leave})
		},
		Place:        w.place,
		Stop:         func(id string) { w.Force(id, fakecloud.Stopped) },
		Confuse:      func(id string) { w.Force(id, fakecloud.Strange) },
		Vanish:       func(id string) { w.Vanish(id) },
		BreakScope:   func(string) func() { return w.always("", fakecloud.Fault{Refuse: fakecloud.Broken}) },
		ExhaustQuota: func() func() { return w.always(fakecloud.OpCreate, fakecloud.Fault{Refuse: fakecloud.Quota}) },
		Throttle: func(d time.Duration) func() {
			return w.always("", fakecloud.Fault{Refuse: fakecloud.Throttled, RetryAfter: d})
		},
		Deny: func() func() { return w.always("", fakecloud.Fault{Refuse: fakecloud.Unauthorized}) },
	}

	if w.Kind == fakecloud.Hetzner {
		env.HoldSend = w.hold(fakecloud.OpCreate)
	}
	return env
}

func (w *world) place(id string) (untouched func() bool) {
	name := path.Base(id)
	number := w.Place(fakecloud.Machine{Name: name, Zone: w.Kind.Placement(0).Zone, Labels: map[string]string{"proxy-operator-instance": name}})
	return func() bool {
		return slices.ContainsFunc(w.Machines(), func(m fakecloud.Machine) bool { return m.ID == number && m.Phase == fakecloud.Running })
	}
}

func (w *world) checkerEnv() *providertest.CheckerEnv {
	state := func(name, reason string, f fakecloud.Fault) providertest.CheckState {
		return providertest.CheckState{Name: name, Reason: reason, Bring: func() func() { return w.always("", f) }}
	}

	env := w.env()
	env.HoldSend = w.hold(fakecloud.OpCreate)
	return &providertest.CheckerEnv{
		Env: env, Targets: []string{w.Kind.Target()}, IDs: map[string]string{w.Kind.Target(): w.ref(w.request()).ID},
		Secrets: []string{fakecloud.Secret},
		States: []providertest.CheckState{
			state("revoked credentials", provider.CheckUnauthorized, fakecloud.Fault{Refuse: fakecloud.Unauthorized}),
			state("missing permissions", provider.CheckForbidden, fakecloud.Fault{Refuse: fakecloud.Forbidden}),
			state("throttling", provider.CheckAPIError, fakecloud.Fault{Refuse: fakecloud.Throttled}),
			state("a web page", provider.CheckAPIError, fakecloud.Fault{Body: "<html><body>Sign in</body></html>"}),
			state("a reset", provider.CheckUnreachable, fakecloud.Fault{Reset: true}),
		},
		Say: func(text string) func() {
			return w.always("", fakecloud.Fault{Refuse: fakecloud.Invalid, Message: text})
		},
		Hang: func(string) func() {
			released := make(chan struct{})
			restore := w.always("", fakecloud.Fault{Hold: released})
			return sync.OnceFunc(func() { restore(); close(released) })
		},
	}
}
