// Package keeper keeps the accounts of Budgets and the usage in a store, so that they survive a
// restart. It loads the store when this process becomes the leader, and from then on only writes.
// No request waits for a write.
package keeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	// leadingPoll is how often a standby replica checks whether it has become the leader.
	leadingPoll = 20 * time.Millisecond
	// loadRetry is the pause after a failed load.
	loadRetry = 500 * time.Millisecond
	// callTimeout is how long a load may stall or a write may take. A large write gets another
	// callTimeout for every bytesPerTimeout bytes.
	callTimeout     = 5 * time.Second
	bytesPerTimeout = 4 << 20
)

// Content is state that a Keeper saves in the store and restores from it. Its methods are called
// from one goroutine.
type Content interface {
	// Restore takes in entries that were read from the store, and ignores the entries that belong
	// to another Content. The same entry can be passed more than once.
	Restore([]store.Entry)
	// Loaded is called once all stored entries have been passed to Restore, or if there is no store.
	Loaded()
	// Changes returns the entries that have changed since the last call, or every entry if all is
	// true. Their values must not change afterwards.
	Changes(all bool, now time.Time) []store.Entry
}

// Part is a Content together with the interval at which its changes are written.
type Part struct {
	Content
	// Every is the interval between writes, and must be positive. It is rounded down to a multiple
	// of the shortest interval among the parts.
	Every time.Duration
}

// Options configure a Keeper.
type Options struct {
	// Store is where the parts are saved, or nil if they are kept only in memory. The Keeper closes it.
	Store store.Store
	// Parts are the contents that the Keeper saves, each with its interval. There must be at least one.
	Parts []Part
	// Leading reports whether this process may write now. Nil means always.
	Leading func() bool
	// InTerm reports whether this process may load the store. A load by a former leader would lock
	// its successor out of the store. If InTerm is nil, Leading is used.
	InTerm func() bool
	Clock  clock.PassiveClock
	Log    logr.Logger
}

// Keeper loads its parts from the store and then saves their changes periodically. It is a runnable
// for the controller-runtime manager.
type Keeper struct {
	o      Options
	health health
	// rewrite says that the next write must contain all entries, not only the changed ones.
	rewrite bool
	unsaved unsaved
}

// New returns a Keeper. Without a store, the parts are loaded when it returns.
func New(o Options) *Keeper {
	if o.Leading == nil {
		o.Leading = func() bool { return true }
	}
	if o.InTerm == nil {
		o.InTerm = o.Leading
	}

	k := &Keeper{o: o, health: health{log: o.Log}, unsaved: unsaved{}}
	if o.Store == nil {
		k.loaded()
	}
	return k
}

// State says whether changes are being saved. It does not block, and is safe for concurrent use.
func (k *Keeper) State() State {
	if k.o.Store == nil {
		return NoStore
	}
	return k.health.state(time.Now())
}

// NeedLeaderElection returns true. The manager therefore stops the Keeper after the API, so that
// the Keeper's last write includes the last report that the API has received.
func (*Keeper) NeedLeaderElection() bool { return true }

// Start runs until ctx ends, or fails if the store has another format or another operator uses it.
func (k *Keeper) Start(ctx context.Context) error {
	if k.o.Store == nil {
		return k.keep(ctx)
	}

	loaded, err := k.load(ctx)
	if loaded {
		err = k.keep(ctx)
	}
	if err == nil && len(k.unsaved) > 0 {
		k.o.Log.Info("WARNING: stopping with spending and usage that the usage store does not have; they are lost")
	}
	if err := errors.Join(err, k.o.Store.Close()); err != nil {
		return fmt.Errorf("the usage store: %w", err)
	}
	return nil
}

// load waits until this process is the leader, and then reads the store, retrying after failures.
// It returns false if it gives up.
func (k *Keeper) load(ctx context.Context) (bool, error) {
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return false, nil
		case <-time.After(pause):
		}

		pause = leadingPoll
		if !k.o.InTerm() {
			continue
		}

		k.health.expect(callTimeout)
		found, err := k.o.Store.Load(ctx, k.restore)
		var format *store.FormatError
		switch {
		case errors.As(err, &format), errors.Is(err, store.ErrInUse), errors.Is(err, store.ErrClusterMode):
			return false, err
		case err == nil:
			if found.SetAside != "" {
				k.o.Log.Info("WARNING: the usage store was damaged and has been set aside; spending and usage may be lost",
					"file", found.SetAside)
			}
			k.rewrite = found.Epoch == ""
			k.health.record(nil)
			k.loaded()
			return true, nil
		case ctx.Err() == nil:
			k.health.record(err)
		}
		pause = loadRetry
	}
}

func (k *Keeper) restore(entries []store.Entry) {
	for _, p := range k.o.Parts {
		p.Restore(entries)
	}
	k.health.expect(callTimeout)
}

func (k *Keeper) loaded() {
	for _, p := range k.o.Parts {
		p.Loaded()
	}
}

// keep saves each part at its own interval, and saves all parts once more when ctx ends.
func (k *Keeper) keep(ctx context.Context) error {
	step := k.o.Parts[0].Every
	for _, p := range k.o.Parts {
		step = min(step, p.Every)
	}

	tick := time.NewTicker(step)
	defer tick.Stop()

	for round, last := int64(0), false; ; round++ {
		due := func(p Part) bool { return last || round%int64(p.Every/step) == 0 }
		if err := k.save(context.WithoutCancel(ctx), due); err != nil || last {
			return err
		}

		select {
		case <-ctx.Done():
			last = true
		case <-tick.C:
		}
	}
}

// save writes to the store the changes of each Part for which due returns true, together with the
// changes whose earlier writes have failed. It returns an error only if the Keeper must stop.
func (k *Keeper) save(ctx context.Context, due func(Part) bool) error {
	now := k.o.Clock.Now()
	for _, p := range k.o.Parts {
		if k.rewrite || due(p) {
			k.unsaved.add(p.Changes(k.rewrite, now), now)
		}
	}

	if k.o.Store == nil {
		clear(k.unsaved)
		return nil
	}

	batch := store.Batch{Entries: k.unsaved.entries(now)}
	if !k.o.Leading() {
		return nil
	}
	if k.rewrite {
		batch.Epoch = rand.Text() // any epoch will do; it only marks the store's content as complete
	}

	err := k.write(ctx, batch)
	switch {
	case errors.Is(err, store.ErrFenced):
		return err
	case errors.Is(err, store.ErrLost) && !k.rewrite:
		k.o.Log.Info("WARNING: the usage store has lost data and is being rewritten from memory", "error", err.Error())
		k.rewrite = true
		return k.save(ctx, due)
	case err == nil:
		k.rewrite = false
		clear(k.unsaved)
	}

	k.health.record(err)
	return nil
}

func (k *Keeper) write(ctx context.Context, b store.Batch) error {
	size := 0
	for _, e := range b.Entries {
		size += len(e.Value)
	}

	limit := callTimeout * time.Duration(1+size/bytesPerTimeout)
	k.health.expect(limit)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return k.o.Store.Write(ctx, b)
}
