package lease

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const year = 365 * 24 * time.Hour

// dropLengths rewrites the store of a stopped ledger in the form of the releases up to 0.9.0.
func (f *storedFixture) dropLengths(t *testing.T) {
	s, length := f.open(), regexp.MustCompile(`,"length":\d+`)
	var batch store.Batch
	_, err := s.Load(t.Context(), func(entries []store.Entry) {
		for _, e := range entries {
			e.Value, e.TTL = length.ReplaceAll(e.Value, nil), year
			batch.Entries = append(batch.Entries, e)
		}
	})
	wantErr(t, "loading", err, nil)
	wantErr(t, "writing", s.Write(t.Context(), batch), nil)
	wantErr(t, "closing", s.Close(), nil)
}

func TestRestore_WhatAClockThatWasAheadStoredLastsItsLengthOnce(t *testing.T) {
	t.Parallel()
	const hold = 3 * time.Minute
	for what, c := range map[string]struct {
		// options apply to every ledger of the case, and can be nil.
		options func(*Options)
		// begin creates the state, and returns a function that tells whether it still holds.
		begin  func(*testing.T, *storedFixture) (holds func() bool)
		length time.Duration
		// earlierLength is how long it lasts without a stored length, if that differs.
		earlierLength time.Duration
	}{
		"a lease": {length: time.Minute, begin: func(t *testing.T, f *storedFixture) func() bool {
			l := f.acquire(t, ask("shop.example"))
			return func() bool { return f.ledger.LiveOn(l.Key) == 1 }
		}},

		"a renewed lease": {length: time.Minute, begin: func(t *testing.T, f *storedFixture) func() bool {
			l := f.acquire(t, askSession("s"))
			f.clock.Step(30 * time.Minute)
			_, err := f.ledger.Renew(t.Context(), l.ID, l.Principal, time.Minute)
			wantErr(t, "renewing", err, nil)
			return func() bool { return f.ledger.LiveOn(l.Key) == 1 }
		}},

		"the lifetime of a lease that is always renewed": {
			options: func(o *Options) { o.MaxLifetime = time.Hour },
			length:  time.Hour,
			begin: func(t *testing.T, f *storedFixture) func() bool {
				l := f.acquire(t, askSession("s"))
				return func() bool {
					_, err := f.ledger.Renew(t.Context(), l.ID, l.Principal, time.Hour)
					return err == nil
				}
			},
		},

		"the exit of a vendor": {length: v1alpha1.DefaultMaxAge, begin: func(t *testing.T, f *storedFixture) func() bool {
			f.put("a", withIDs("de"))
			l := f.acquire(t, askSession("s"))
			return func() bool { return f.acquire(t, askSession("s")).Exit.Name == l.Exit.Name }
		}},

		"a cooldown": {length: DefaultCooldownWindow, begin: func(t *testing.T, f *storedFixture) func() bool {
			f.report(t, f.acquire(t, ask("shop.example")), "")
			return func() bool { return len(f.cooldowns()) > 0 }
		}},

		"a ban": {length: DefaultCooldownWindow, begin: func(t *testing.T, f *storedFixture) func() bool {
			f.report(t, f.acquire(t, ask("shop.example")), "")
			return func() bool {
				_, uses := f.ledger.Observe(name("pool"), []string{"a"})
				return uses[0].Bans > 0
			}
		}},

		"an ended session": {length: DefaultCooldownWindow, begin: func(t *testing.T, f *storedFixture) func() bool {
			l := f.acquire(t, askSession("s"))
			wantErr(t, "ending", f.ledger.EndSession(t.Context(), l.Principal, "s"), nil)
			return func() bool { return f.ledger.SessionLease(l.Principal, "s") == l.ID }
		}},

		"a strict session that has lost its proxy": {
			length: time.Hour, earlierLength: DefaultMaxLifetime,
			begin: func(t *testing.T, f *storedFixture) func() bool {
				req := askSession("s")
				req.Session.Strict = true
				f.acquire(t, req)
				f.put("a", attempt(2))
				return func() bool {
					_, err := f.ledger.Acquire(t.Context(), req)
					return err != nil
				}
			},
		},

		"the startup hold": {
			options: func(o *Options) { o.StartupHold = hold },
			length:  hold,
			begin: func(t *testing.T, f *storedFixture) func() bool {
				f.put("a", withCap(1))
				return func() bool {
					_, err := f.ledger.Acquire(t.Context(), ask("shop.example"))
					return err != nil
				}
			},
		},
	} {
		for _, earlierRelease := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, earlier release %t", what, earlierRelease), func(t *testing.T) {
				t.Parallel()
				f := newStoredFixture(t, inFile(t.TempDir()))
				if c.options != nil {
					f.change = c.options
				}

				f.put("a")
				f.clock.SetTime(epoch.Add(year))
				f.start(false)
				defer f.crash()
				holds, length := c.begin(t, f), c.length
				f.shutDown()

				if earlierRelease {
					f.dropLengths(t)
					length = max(length, c.earlierLength)
				}

				// Every restart must go on from where the first one began.
				for _, passed := range []time.Duration{0, length / 2, length - time.Second, length} {
					f.clock.SetTime(epoch.Add(passed))
					f.start(false)
					if got := holds(); got != (passed < length) {
						t.Errorf("%s after the correction, it holds: %t", passed, got)
					}
					f.shutDown()
				}
				f.wantLogged("the clock was ahead", 1)
			})
		}
	}
}

func TestRestore_AReleasedLeaseFromAClockThatWasAheadIsForgottenAfterTheWindow(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	f.put("a")
	f.clock.SetTime(epoch.Add(year))
	f.start(false)
	defer f.crash()
	id := leaseAndRelease(t, f.ledger)
	f.shutDown()

	report := func() error { return f.ledger.Report(t.Context(), id, Report{Principal: "me", Result: ResultOK}) }
	f.clock.SetTime(epoch)
	f.start(false)
	wantErr(t, "a report within the window", report(), nil)

	f.clock.Step(DefaultCooldownWindow)
	wantErr(t, "a report after the window", report(), ErrUnknownLease)

	f.shutDown()
	f.start(false)
	wantErr(t, "a report after another restart", report(), ErrUnknownLease)
}

// The store does not record that a lease has expired, so after the correction both leases look live.
func TestRestore_ASessionKeepsItsNewerLeaseFromAClockThatWasAhead(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	f.put("a")
	f.clock.SetTime(epoch.Add(year))
	f.start(false)
	defer f.crash()
	older := f.acquire(t, askSession("s"))
	f.clock.Step(older.TTL)
	newer := f.acquire(t, askSession("s"))
	f.shutDown()

	f.clock.SetTime(epoch)
	for range 2 {
		f.start(false)
		if got := f.ledger.SessionLease(newer.Principal, "s"); got != newer.ID {
			t.Errorf("the session has the lease %s, want %s", got, newer.ID)
		}
		f.shutDown()
	}
}

// A host often corrects its clock only after its services have started.
func TestRestore_ALeaseEndsByTheMonotonicClock(t *testing.T) {
	t.Parallel()
	f := newStoredFixture(t, inFile(t.TempDir()))
	f.put("a")
	f.clock.SetTime(time.Now())
	f.start(false)
	defer f.crash()
	granted := f.acquire(t, ask("shop.example"))
	f.shutDown()

	f.clock.Step(time.Second)
	f.start(false)
	restored, err := f.ledger.Get(granted.ID, granted.Principal)
	wantErr(t, "getting the lease", err, nil)
	if end := restored.ExpiresAt; end == end.Round(0) { //nolint:staticcheck // only == sees the monotonic reading
		t.Errorf("the end of the lease, %s, has no monotonic reading", end)
	}
}
