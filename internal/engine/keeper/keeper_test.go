package keeper_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// faulty is a store that fails while it is down, and counts what happens.
type faulty struct {
	store.Store
	down            atomic.Bool
	failed, written atomic.Int64
}

var errDown = errors.New("the store is down")

func (f *faulty) Load(ctx context.Context, each func([]store.Entry)) (store.Loaded, error) {
	loaded, err := f.Store.Load(ctx, each)
	if f.down.Load() {
		return loaded, errDown
	}
	return loaded, err
}

func (f *faulty) Write(ctx context.Context, b store.Batch) error {
	if f.down.Load() {
		f.failed.Add(int64(len(b.Entries)))
		return errDown
	}

	err := f.Store.Write(ctx, b)
	if err == nil {
		f.written.Add(int64(len(b.Entries)))
	}
	return err
}

// stopped is a clock that stands still, so that a test does not cross the end of a Budget's period.
type stopped struct{ clock.RealClock }

var now = time.Now()

func (stopped) Now() time.Time { return now }

var daily = &budget.Spec{ID: "daily", Namespace: "ns", Period: budget.Day, Measure: budget.Bytes, Limit: 1000}

// leader has what an operator keeps. Its usage is written only at the start and at the end.
type leader struct {
	*keeper.Keeper
	t       *testing.T
	book    budget.Book
	archive *usage.Archive
	stop    func() error
}

func lead(t *testing.T, s store.Store, leading func() bool) *leader {
	l := &leader{t: t, archive: usage.NewArchive(stopped{}, logr.Discard())}
	l.book.SetBudgets([]*budget.Spec{daily})
	l.Keeper = keeper.New(keeper.Options{
		Store: s, Leading: leading, Clock: stopped{},
		Parts: []keeper.Part{{Content: &l.book, Every: 5 * time.Millisecond}, {Content: l.archive, Every: time.Hour}},
	})

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- l.Start(ctx) }()
	l.stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *leader) loaded() bool {
	_, err := l.archive.Report(usage.Query{By: usage.BySite})
	return err == nil
}

func (l *leader) use(bytes int64) {
	l.archive.Add("a", "shop.example", "ns/pool/own", usage.Figures{BytesDown: bytes})
}

func (l *leader) spend(bytes int64) {
	l.use(bytes)
	l.book.ChargeProbe("ns", nil, money.Price{}, money.Traffic{Bytes: bytes}, now)
}

func (l *leader) want(spent, used int64) {
	l.t.Helper()
	eventually.True(l.t, "the store is loaded", l.loaded)
	status, known := l.book.Status(daily, now)
	report, _ := l.archive.Report(usage.Query{By: usage.BySite})
	var total usage.Figures
	for _, f := range report.Sums {
		total.Add(f)
	}

	if !known || status.Spent.Bytes != spent || total.BytesDown != used {
		l.t.Fatalf("the Budget has %+v, and the usage %+v; want %d and %d bytes", status, total, spent, used)
	}
}

func (l *leader) await(state keeper.State) {
	l.t.Helper()
	eventually.True(l.t, "the state changes", func() bool { return l.State() == state })
}

func (l *leader) mustStop() {
	l.t.Helper()
	if err := l.stop(); err != nil {
		l.t.Fatal(err)
	}
}

func eachStore(t *testing.T, test func(t *testing.T, open func() *faulty, flush func())) {
	t.Parallel()
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		path := filepath.Join(t.TempDir(), "leases.db.usage")
		test(t, func() *faulty { return &faulty{Store: file.New(path)} }, func() { os.Remove(path) })
	})

	t.Run("valkey", func(t *testing.T) {
		t.Parallel()
		server := valkeytest.New(t, "")
		test(t, func() *faulty { return openValkey(server) }, func() { server.Do(t, "FLUSHALL") })
	})
}

func openValkey(server *valkeytest.Server) *faulty {
	return &faulty{Store: valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test:usage")}
}

func TestKeeper_LosesNothingToFaultsAndRestarts(t *testing.T) {
	eachStore(t, func(t *testing.T, open func() *faulty, flush func()) {
		s := open()
		l := lead(t, s, nil)
		l.want(0, 0)
		l.spend(1)
		eventually.True(t, "the account is written", func() bool { return s.written.Load() > 0 })
		s.down.Store(true)
		l.spend(2)
		eventually.True(t, "a write fails", func() bool { return s.failed.Load() > 0 })
		l.await(keeper.Unavailable)
		s.down.Store(false)
		l.await(keeper.Stored)
		l.mustStop()

		s = open()
		s.down.Store(true)
		l = lead(t, s, nil)
		l.await(keeper.Unavailable)
		l.use(4)
		if _, known := l.book.Status(daily, now); known || l.loaded() {
			t.Error("a failed load counts as complete")
		}
		s.down.Store(false)
		l.want(3, 7)
		flush()
		l.mustStop()

		lead(t, open(), nil).want(3, 7)
	})
}

func TestKeeper_OnlyTheLeaderLoadsAndWrites(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	var leading atomic.Bool
	var asked atomic.Int64
	l := lead(t, openValkey(server), func() bool {
		asked.Add(1)
		return leading.Load()
	})
	eventually.True(t, "the standby waits", func() bool { return asked.Load() > 1 })
	if l.loaded() {
		t.Error("a standby has loaded the store")
	}
	leading.Store(true)
	l.want(0, 0)
	leading.Store(false)
	l.spend(1)
	l.mustStop()

	paused := lead(t, openValkey(server), nil)
	paused.want(0, 0)
	lead(t, openValkey(server), nil).want(0, 0)
	if err := paused.stop(); !errors.Is(err, store.ErrFenced) {
		t.Errorf("a leader with a successor ends with %v", err)
	}
}

// A load would shut out the replica that has taken over.
func TestKeeper_ALeaderThatIsCutOffDoesNotLoad(t *testing.T) {
	t.Parallel()
	var book budget.Book
	var asked atomic.Int64
	server := valkeytest.New(t, "")
	cutOff := keeper.New(keeper.Options{
		Store: openValkey(server), InTerm: func() bool { return asked.Add(1) < 0 }, Clock: stopped{},
		Parts: []keeper.Part{{Content: &book, Every: time.Second}},
	})

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- cutOff.Start(ctx) }()
	keys := func() int64 { return server.Client.DBSize(t.Context()).Val() }
	eventually.True(t, "it waits or loads", func() bool { return asked.Load() > 1 || keys() > 0 })
	cancel()
	if err := <-ended; err != nil || keys() > 0 {
		t.Errorf("it has ended with %v, and left %d keys", err, keys())
	}
}

func TestKeeper_StopsAtClusterMode(t *testing.T) {
	t.Parallel()
	server := valkeytest.NewCluster(t)
	k := keeper.New(keeper.Options{
		Store: openValkey(server), Clock: stopped{},
		Parts: []keeper.Part{{Content: &budget.Book{}, Every: time.Hour}},
	})
	eventually.Returns(t, "the keeper", func() {
		if err := k.Start(t.Context()); !errors.Is(err, store.ErrClusterMode) {
			t.Errorf("the keeper ended with %v", err)
		}
	})
}

func TestKeeper_StopsAtAnotherFormat(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	server.Do(t, "HSET", "egress-proxies:test:usage:meta", "format", "2")
	k := keeper.New(keeper.Options{
		Store: openValkey(server), Clock: stopped{},
		Parts: []keeper.Part{{Content: &budget.Book{}, Every: time.Hour}},
	})
	if _, ok := errors.AsType[*store.FormatError](k.Start(t.Context())); !ok {
		t.Error("the keeper did not fail with the format")
	}
}

func TestKeeper_WithoutAStoreEverythingIsLoadedAtOnce(t *testing.T) {
	l := lead(t, nil, nil)
	if !l.loaded() || l.State() != keeper.NoStore {
		t.Errorf("the state is %v", l.State())
	}

	l.spend(1)
	l.mustStop()
	if changes := l.book.Changes(false, now); len(changes) > 0 {
		t.Errorf("%d changes were not taken", len(changes))
	}
}
