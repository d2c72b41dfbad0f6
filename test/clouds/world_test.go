package clouds

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

var owner = provider.Owner{Installation: "mine", Cluster: "here"}

// These are the firewall blocks of a provider: one declares an existing firewall, and the other
// makes the provider manage its own.
const (
	declared = "firewall: {existingSourceRanges: [198.19.0.0/24]}"
	managed  = "firewall: {manage: true, sourceRanges: [198.19.0.0/24, 198.19.7.7/32]}"
)

func TestMain(m *testing.M) {
	// Every test names its endpoint and credentials. This setting keeps the SDK away from the
	// metadata service even if a change makes it look for others.
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Exit(m.Run())
}

// world is a fake cloud with a credentials file and a simulated clock.
type world struct {
	*fakecloud.Cloud
	t      providertest.T
	clock  *clocktesting.FakeClock
	window provider.Window
	file   string
	// extra is added to the provider's configuration.
	extra string
}

func newWorld(t providertest.T, kind fakecloud.Kind, opts fakecloud.Options) *world {
	clock := clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	opts.Clock = clock

	dir, err := os.MkdirTemp("", "clouds")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	w := &world{
		Cloud: fakecloud.New(kind, opts), t: t, clock: clock, file: filepath.Join(dir, "credentials"), extra: declared,
		window: provider.Window{Clock: clock, CallTimeout: 30 * time.Second, Visibility: kind.Visibility(), Skew: 5 * time.Second},
	}
	w.useSecret(fakecloud.Secret)
	return w
}

// eachCloud runs test for the given kinds, or for all.
func eachCloud(t *testing.T, opts fakecloud.Options, test func(*testing.T, *world), kinds ...fakecloud.Kind) {
	if len(kinds) == 0 {
		kinds = fakecloud.Kinds()
	}
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) { test(t, newWorld(providertest.Go(t), kind, opts)) })
	}
}

func must(t interface {
	Helper()
	Fatalf(string, ...any)
}, err error,
) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

func (w *world) useSecret(secret string) {
	must(w.t, os.WriteFile(w.file, w.Kind.Credentials(secret), 0o600))
}

func (w *world) config() string { return w.Kind.Config(fakecloud.Unroutable, w.file, w.extra) }

func (w *world) build(config, name string, o provider.Owner) (provider.Provider, error) {
	return w.Kind.Build(config, provider.Options{Name: name, Owner: o, Window: w.window}, cloudvm.Settings{Transport: w.Cloud, Unthrottled: true})
}

func (w *world) providerOf(name string, o provider.Owner) provider.Provider {
	p, err := w.build(w.config(), name, o)
	must(w.t, err)
	return p
}

func (w *world) provider() provider.Provider { return w.providerOf("cloud", owner) }

func request(at provider.Placement) provider.CreateRequest {
	uid := uuid.NewString()
	return provider.CreateRequest{
		UID: uid, Name: provider.NameFromUID(uid), Namespace: "crawling", ProxyName: "exit.de-1", Port: 3128, Placement: at, Spec: "v1-0123456789abcdef",
	}
}

func (w *world) request() provider.CreateRequest { return request(w.Kind.Placement(0)) }

func (w *world) ref(req provider.CreateRequest) provider.Ref {
	return provider.Ref{ID: w.Kind.ID(req.Placement.Zone, req.Name), UID: req.UID, Attempt: 1, RequestedAt: w.clock.Now()}
}

func (w *world) create(p provider.Provider, req provider.CreateRequest) provider.Ref {
	w.t.Helper()
	ref := w.ref(req)
	must(w.t, p.Create(w.t.Context(), req, ref))
	return ref
}

func (w *world) get(p provider.Provider, ref provider.Ref) *provider.Instance {
	w.t.Helper()
	inst, err := p.Get(w.t.Context(), ref)
	must(w.t, err)
	return inst
}

func (w *world) list(p provider.Provider) []provider.Instance {
	w.t.Helper()
	listing, err := p.ListByTag(w.t.Context())
	must(w.t, err)
	return listing.Instances
}

// always applies a fault to every request of that operation, or to all requests if op is "".
func (w *world) always(op fakecloud.Op, f fakecloud.Fault) (restore func()) {
	w.OnRequest(func(got fakecloud.Op) fakecloud.Fault {
		if got == cmp.Or(op, got) {
			return f
		}
		return fakecloud.Fault{}
	})
	return func() { w.OnRequest(nil) }
}

// once applies a fault to the next request of that operation. The channel is closed when that
// request arrives.
func (w *world) once(op fakecloud.Op, f fakecloud.Fault) <-chan struct{} {
	var used atomic.Bool
	reached := make(chan struct{})
	w.OnRequest(func(got fakecloud.Op) fakecloud.Fault {
		if got != op || used.Swap(true) {
			return fakecloud.Fault{}
		}
		close(reached)
		return f
	})
	return reached
}

func (w *world) hold(op fakecloud.Op) func() (<-chan struct{}, func()) {
	return func() (<-chan struct{}, func()) {
		released := make(chan struct{})
		return w.once(op, fakecloud.Fault{Hold: released}), sync.OnceFunc(func() { close(released) })
	}
}

func (w *world) count(op fakecloud.Op) (n int) {
	for _, r := range w.Requests() {
		if r.Op == op {
			n++
		}
	}
	return n
}

func (w *world) leftovers(context.Context) (left []string, _ error) {
	for _, m := range w.Machines() {
		left = append(left, w.Kind.ID(m.Zone, m.Name)+" "+m.Phase)
	}
	return left, nil
}
