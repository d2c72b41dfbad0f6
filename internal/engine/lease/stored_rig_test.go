package lease

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

var errInjected = errors.New("the store is down")

// faulty is a real store that can be down or hang.
type faulty struct {
	store.Store
	down atomic.Bool
	// hang blocks writes while it is locked.
	hang sync.Mutex
}

func (f *faulty) Load(ctx context.Context, each func([]store.Entry)) (store.Loaded, error) {
	if f.down.Load() {
		return store.Loaded{}, errInjected
	}
	return f.Store.Load(ctx, each)
}

func (f *faulty) Write(ctx context.Context, b store.Batch) error {
	f.hang.Lock()
	defer f.hang.Unlock()
	if f.down.Load() {
		return errInjected
	}
	return f.Store.Write(ctx, b)
}

// storedFixture is a fixture whose ledger runs with a store and can be replaced by a successor.
type storedFixture struct {
	*fixture
	t     eventually.T
	open  func() store.Store
	store *faulty
	// change adjusts the options of each ledger.
	change func(*Options)
	// stop ends the ledger, and ended gets the result of its Start.
	stop  context.CancelFunc
	ended chan error

	logMu sync.Mutex
	log   strings.Builder
}

func inFile(dir string) func() store.Store {
	return func() store.Store { return file.New(filepath.Join(dir, "leases.db")) }
}

// newStoredFixture does not start a ledger. The caller must call crash at the end.
func newStoredFixture(t eventually.T, open func() store.Store) *storedFixture {
	return &storedFixture{
		fixture: &fixture{fleet: fleet.NewStore(), clock: clocktesting.NewFakeClock(epoch)},
		t:       t, open: open, change: func(*Options) {},
	}
}

// start starts a ledger, with the store down if asked, and waits until it serves.
func (f *storedFixture) start(down bool) {
	f.t.Helper()
	f.store = &faulty{Store: f.open()}
	f.store.down.Store(down)
	o := Options{Fleet: f.fleet, Clock: f.clock, Store: f.store, StoreSecret: "cluster",
		StoreTimeout: time.Minute, Log: funcr.New(func(_, line string) {
			f.logMu.Lock()
			defer f.logMu.Unlock()
			fmt.Fprintln(&f.log, line)
		}, funcr.Options{})}
	f.change(&o)

	l, err := New(o)
	if err != nil {
		f.t.Fatalf("%v", err)
	}

	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.Start(ctx) }()
	f.ledger, f.stop, f.ended = l, stop, ended
	eventually.True(f.t, "the ledger is ready", l.Ready)
}

// crash ends the ledger without a last write.
func (f *storedFixture) crash() {
	f.store.down.Store(true)
	f.shutDown()
}

func (f *storedFixture) shutDown() {
	if f.stop != nil {
		f.stop()
		<-f.ended
		f.stop = nil
	}
}

func (f *storedFixture) awaitStore(up bool) {
	f.t.Helper()
	eventually.True(f.t, fmt.Sprint("the store being up is ", up), func() bool {
		s := f.ledger.Stats().Store
		return s.Up == up && (!up || commitNow(f.ledger) == nil)
	})
}

func commitNow(l *Ledger) error {
	l.mu.Lock()
	version := l.journal.version
	l.mu.Unlock()
	return l.awaitStore(context.Background(), version, mustBeStored)
}

func (f *storedFixture) wantLogged(text string, times int) {
	f.t.Helper()
	f.logMu.Lock()
	defer f.logMu.Unlock()
	if strings.Count(f.log.String(), text) != times {
		f.t.Fatalf("want %q %d times in the log:\n%s", text, times, &f.log)
	}
}

func kind(value string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) { p.Attributes = map[string]string{"kind": value} }
}

func askKind(value string) Request {
	req := ask("shop.example")
	req.Selector = map[string]string{"kind": value}
	return req
}
