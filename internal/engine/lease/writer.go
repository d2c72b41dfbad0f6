package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	// DefaultStoreTimeout is how long a write may take before the store counts as unreachable.
	DefaultStoreTimeout = 2 * time.Second
	// storeCheck is the interval at which the writer saves changes that no request waits for,
	// checks the store, and retries a failed call.
	storeCheck = 500 * time.Millisecond
	// leadingPoll is how often a standby replica checks whether it has become the leader.
	leadingPoll = 20 * time.Millisecond
	// loadTimeouts is how long the attempts to load may go without progress, in multiples of
	// Options.StoreTimeout, before the ledger serves without its store.
	loadTimeouts = 5
	// loadTries is how often a load may fail before the ledger serves without its store. Serving
	// without the store changes the epoch, which is too high a price for a brief fault.
	loadTries = 6
	// entriesPerTimeout extends the timeout of a large batch: the store gets one more
	// Options.StoreTimeout for every entriesPerTimeout entries.
	entriesPerTimeout = 20_000
)

// StoreStats holds the state and the counters of a ledger's store.
type StoreStats struct {
	// Up says that this ledger has loaded the store and that its last write succeeded.
	Up bool
	// Pending counts the entries that wait to be written.
	Pending int
	// Writes counts the written batches that had entries.
	Writes uint64
	// Failures counts the failed loads and writes. A failed load counts only from the attempt loadTries on.
	Failures uint64
	// WriteTime is the total time that the batches in Writes took.
	WriteTime time.Duration
	// LostAt is when this ledger last found that the store had lost its content, or zero.
	LostAt time.Time
	// EvictionPolicy is the store.Loaded.EvictionPolicy from the last load. It is set if the store
	// can evict entries.
	EvictionPolicy string
}

// writer loads the store and then writes the journal to it. It runs on one goroutine.
type writer struct {
	ledger *Ledger
	o      *Options
	// leading is the caller's original Options.MayGrant. The wrapped function in o.MayGrant also
	// checks the state of the journal.
	leading func() bool
	cipher  exitCipher
	// rewrite says that the next batch must contain the ledger's whole state, not only the changes.
	rewrite bool
	// failing says that the last batch could not be written.
	failing bool
	// misdated has the keys of the stored entries whose times the load has corrected. The next batch
	// overwrites or deletes them, because otherwise they would begin again at every restart.
	misdated map[string]struct{}
}

func newWriter(l *Ledger, leading func() bool) (*writer, error) {
	cipher, err := newExitCipher(l.o.StoreSecret)
	return &writer{ledger: l, o: &l.o, leading: leading, cipher: cipher, misdated: map[string]struct{}{}}, err
}

// run loads the store and then writes to it until ctx ends. It fails if the store has another
// format or another operator uses it.
func (w *writer) run(ctx context.Context) (err error) {
	defer func() {
		if pending := w.closeJournal(); pending > 0 && err == nil {
			w.o.Log.Info("WARNING: stopping with changes that the lease store does not have; they are lost",
				"entries", pending)
		}
		err = errors.Join(err, w.o.Store.Close())
	}()

	if loaded, err := w.load(ctx); !loaded {
		return err
	}

	tick := time.NewTicker(storeCheck)
	defer tick.Stop()

	for stop := false; ; {
		// This also writes once more after ctx has ended. That write saves the last releases of
		// leases, so that the next leader can reuse their slots at once.
		if err := w.write(context.WithoutCancel(ctx)); err != nil || stop {
			return err
		}

		select {
		case <-ctx.Done():
			stop = true
		case <-tick.C:
		case <-w.ledger.journal.wake:
			// Most of the cost of a write does not depend on its size. Yield, so that the requests
			// that are ready to run can add their changes to this batch.
			runtime.Gosched()
		}
	}
}

// load waits until this process is the leader, and then reads the store, retrying after failures.
// It returns false if it gives up.
func (w *writer) load(ctx context.Context) (bool, error) {
	if !w.awaitTerm(ctx, 0) {
		return false, nil
	}

	// Loading a large store may take any time, as long as entries keep arriving.
	progress, stop := w.watchdog(loadTimeouts * w.o.StoreTimeout)
	defer stop()

	for tries := 1; ; tries++ {
		start, r := time.Now(), newRestorer(w.ledger, w.cipher, w.misdated)
		found, err := w.o.Store.Load(ctx, func(entries []store.Entry) {
			r.restore(entries)
			progress()
		})

		var format *store.FormatError
		switch {
		case errors.As(err, &format), errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrClusterMode):
			return false, err
		case err == nil:
			stop()
			w.loadedAs(found, r, time.Since(start))
			return true, nil
		case ctx.Err() == nil && tries >= loadTries:
			w.failed(err)
		}

		if !w.awaitTerm(ctx, storeCheck) {
			return false, nil
		}
	}
}

// awaitTerm waits for pause, and then until this process is the leader, because loading the store
// would lock out a newer leader. It returns false if ctx ends first.
func (w *writer) awaitTerm(ctx context.Context, pause time.Duration) bool {
	for ; ; pause = leadingPoll {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pause):
		}
		if w.leading() && w.o.InTerm() {
			return true
		}
	}
}

// watchdog marks the store as unreachable if limit passes without a call of progress or stop. It is
// needed because a call to a hung disk ignores deadlines.
func (w *writer) watchdog(limit time.Duration) (progress, stop func()) {
	var mu sync.Mutex
	stopped := false
	timer := time.AfterFunc(limit, func() {
		mu.Lock()
		defer mu.Unlock()
		if !stopped {
			w.failed(fmt.Errorf("it has not responded for %s", limit))
		}
	})
	return func() { timer.Reset(limit) }, func() {
		mu.Lock()
		defer mu.Unlock()
		stopped = true
		timer.Stop()
	}
}

// send writes a batch within the store timeout.
func (w *writer) send(ctx context.Context, b store.Batch) error {
	limit := w.o.StoreTimeout * time.Duration(1+len(b.Entries)/entriesPerTimeout)
	_, stop := w.watchdog(limit)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return w.o.Store.Write(ctx, b)
}

func (w *writer) loadedAs(found store.Loaded, r *restorer, took time.Duration) {
	log := w.o.Log
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()

	j := w.ledger.journal
	// A ledger that has served without the store has already shown clients its own epoch (see
	// Ledger.Epoch). It keeps that epoch instead of the stored one, and writes its whole state to
	// the store.
	late := j.state == storeDown
	w.rewrite, j.loaded = late || found.Epoch == "", true
	if !w.rewrite {
		w.ledger.epoch.Store(&found.Epoch)
	}

	// A complete store has every lease of a capped proxy, because none was granted without it. The
	// only startup hold that is still needed is one that an earlier leader has not finished.
	if found.Epoch != "" {
		w.ledger.roster.hold = hold{until: r.holdUntil, begun: true}
	}

	switch {
	case found.SetAside != "":
		j.stats.LostAt = w.o.Clock.Now()
		log.Info("WARNING: the lease store was damaged and has been set aside; leases, sessions and cooldowns may be lost",
			"file", found.SetAside)
	case found.Epoch == "" && w.o.Fleet.Len() > 0:
		j.stats.LostAt = w.o.Clock.Now()
		log.Info("WARNING: the lease store is empty although there are proxies; earlier leases, sessions and cooldowns are lost")
	}

	j.stats.EvictionPolicy = found.EvictionPolicy
	if found.EvictionPolicy != "" {
		log.Info("WARNING: the lease store can evict leases, sessions and spending unnoticed; set maxmemory-policy to noeviction",
			"policy", found.EvictionPolicy)
	}

	if r.unreadable > 0 {
		log.Info("WARNING: some entries of the lease store cannot be read and are ignored", "entries", r.unreadable)
	}
	log.Info("loaded the lease store", "leases", w.ledger.leases.live.Len(), "cooldowns",
		w.ledger.cooldowns.byEnd.Len(), "newEpoch", w.rewrite, "took", took.String())

	if len(w.misdated) > 0 {
		log.Info("WARNING: the clock was ahead when the lease store was written, or is behind now; its leases, sessions and cooldowns count from now",
			"entries", len(w.misdated))
		w.rewrite = true
	}
	if !late {
		w.enter(storeUp)
	}
}

// write writes one batch. It returns an error only if the ledger must stop.
func (w *writer) write(ctx context.Context) error {
	if !w.leading() {
		w.ledger.mu.Lock()
		defer w.ledger.mu.Unlock()
		w.ledger.journal.announce() // wake the callers that wait for the store, so that they give up
		return nil
	}

	if !w.reachable(ctx) {
		return nil
	}

	changes, snapshots, version := w.takeChanges()
	batch := store.Batch{Entries: encode(withDeletions(snapshots, w.misdated))}
	if w.rewrite {
		batch.Epoch = w.ledger.Epoch()
	}

	start := time.Now()
	err := w.send(ctx, batch)
	w.wrote(changes, version, time.Since(start), err)
	switch {
	case errors.Is(err, store.ErrFenced):
		return err
	case errors.Is(err, store.ErrLost) && !w.rewrite:
		w.o.Log.Info("WARNING: the lease store has lost data and is being rewritten from memory", "error", err.Error())
		w.rewrite = true
		return w.write(ctx)
	case err != nil:
		w.failing = true
		w.failed(err)
	default:
		w.rewrite, w.failing = false, false
		clear(w.misdated)
	}
	return nil
}

// reachable reports whether a write is worth trying. After a failure, it first tests the store with
// an empty batch, so that the pending changes are not encoded for every attempt.
func (w *writer) reachable(ctx context.Context) bool {
	if !w.failing {
		return true
	}

	err := w.send(ctx, store.Batch{})
	if err == nil || errors.Is(err, store.ErrLost) || errors.Is(err, store.ErrFenced) {
		return true
	}

	w.failed(err)
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	w.dropExpiredChanges(w.ledger.begin())
	return false
}

func (w *writer) takeChanges() (changed, []snapshot, uint64) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()

	now, j := w.ledger.begin(), w.ledger.journal
	if w.rewrite {
		w.journalEverything()
	}

	changes := j.dirty
	j.dirty = noChanges()
	return changes, w.snapshots(changes, w.rewrite, now), j.version
}

// wrote records the outcome of a write.
func (w *writer) wrote(changes changed, version uint64, took time.Duration, err error) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()

	j := w.ledger.journal
	if err != nil {
		changes.add(j.dirty)
		j.dirty = changes
		w.dropExpiredChanges(w.ledger.begin())
		return
	}

	if changes.len() > 0 {
		j.stats.Writes, j.stats.WriteTime = j.stats.Writes+1, j.stats.WriteTime+took
	}
	j.durable = version
	if j.state == storeDown {
		w.o.Log.Info("the lease store is available again")
		w.enter(storeUp)
	}
	j.announce()
}

func (w *writer) failed(err error) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	w.ledger.journal.stats.Failures++
	if w.ledger.journal.state != storeDown {
		w.o.Log.Error(err,
			"the lease store is unavailable; capped proxies are neither leased nor renewed until it is back")
		w.enter(storeDown)
	}
}

func (w *writer) closeJournal() (pending int) {
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	pending = w.ledger.journal.dirty.len()
	w.enter(storeClosed)
	return pending
}

// enter sets the journal's store state, and refreshes the proxies because the status of capped
// proxies depends on that state. The ledger's lock is held.
func (w *writer) enter(state storeState) {
	l := w.ledger
	l.journal.enter(state)
	now := l.begin()
	l.roster.refreshAll(now)
	l.granter.serve(now)
}

// dropExpiredChanges keeps the journal bounded while the store is unreachable. The ledger's lock is
// held.
func (w *writer) dropExpiredChanges(now time.Time) {
	l := w.ledger
	dirty, cutoff := &l.journal.dirty, now.Add(-l.o.CooldownWindow)
	maps.DeleteFunc(dirty.leases, func(r *record, _ leaseEnd) bool { return r.expires.Before(cutoff) })
	maps.DeleteFunc(dirty.sessions, func(name keyName, _ struct{}) bool { return l.sessions.byName[name] == nil })
	maps.DeleteFunc(dirty.cooldowns, func(_ cooldownName, c *cooldown) bool { return c.until.Before(now) })
	maps.DeleteFunc(dirty.bans, func(a *account, _ struct{}) bool { return l.roster.accounts[a.key] != a })
}
