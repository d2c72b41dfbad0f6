package election

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// outages are the ways in which an API server can fail.
var outages = map[string]fault{
	"refuses": refuses, "is silent": isSilent, "is slow": isSlow,
	"denies writes": deniesWrites, "responds with 404": notFound,
}

func TestAStandbyTakesOverInTimeButOnlyAfterTheLeaderStopsActing(t *testing.T) {
	t.Parallel()
	for _, takeover := range []time.Duration{
		5 * time.Second, 6 * time.Second, 7400 * time.Millisecond, 15 * time.Second,
		30 * time.Second, 5 * time.Minute,
	} {
		for at := 3 * time.Second; at < 4*time.Second; at += 67 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				c := &cluster{t: t, takeover: takeover}
				first, second := c.pair()
				pass(at)
				first.set(refuses)
				began := time.Now()
				<-second.Elected()
				if took := time.Since(began); took > takeover-takeover/20 ||
					first.MayAct() || first.State() != CutOff || !second.MayAct() {
					t.Errorf("with %s and a cut after %s, the standby followed %s later, and the first is %s",
						takeover, at, took, first.State())
				}
			})
		}
	}
}

func TestTheLeaderOutlastsAnOutageForAllReplicas(t *testing.T) {
	t.Parallel()
	for name, f := range outages {
		for length := 13 * time.Second; length < 90*time.Second; length += 7130 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				first, second := c.pair()
				first.set(f)
				second.set(f)
				during(length, func() {
					if !first.Serves() {
						t.Fatalf("when the API server %s, the leader is %s", name, first.State())
					}
				})

				if first.MayAct() || first.CutOffSince().IsZero() {
					t.Fatalf("after the API server %s for %s, the leader is %s", name, length, first.State())
				}

				// The standby is the first to get through again.
				second.set(works)
				pass(6 * time.Second)
				first.set(works)
				pass(time.Minute)
				if !first.MayAct() || second.State() != Standby || first.relists.Load()+second.relists.Load() != 0 {
					t.Errorf("after the API server %s for %s, the replicas are %s and %s, with %d relists",
						name, length, first.State(), second.State(), first.relists.Load())
				}
			})
		}
	}
}

func TestALeadersWorkEndsWithItsTermAndResumesWithTheNext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := newCluster(t).leader()
		var runs, running atomic.Int32
		go first.EachTerm(t.Context(), func(ctx context.Context) error {
			runs.Add(1)
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return nil
		})

		want := func(when string, state State, wantRuns, wantRunning int32) {
			t.Helper()
			if first.State() != state || runs.Load() != wantRuns ||
				running.Load() != wantRunning || first.MayAct() != (wantRunning == 1) {
				t.Fatalf("%s, it is %s with %d runs, of which %d go on",
					when, first.State(), runs.Load(), running.Load())
			}
		}

		pass(time.Minute)
		want("after many renewals", Leading, 1, 1)
		first.set(refuses)
		pass(11 * time.Second)
		want("just before the end of the term", Leading, 1, 1)
		pass(time.Second)
		want("at the end of the term", CutOff, 1, 0)
		first.set(works)
		pass(time.Second)
		want("in the next term", Leading, 2, 1)
	})
}

func TestOnlyARestoreMakesTheReplicasListAgain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile func(c *cluster, backup *coordinationv1.Lease)
		// standbyIsLate says that the leader renews the Lease before the standby reads it.
		standbyIsLate bool
		wantRelists   int32
	}{
		"nothing":                     {func(*cluster, *coordinationv1.Lease) {}, false, 0},
		"a restore":                   {(*cluster).restore, false, 1},
		"a restore and a renewal":     {(*cluster).restore, true, 1},
		"a restore without the Lease": {func(c *cluster, _ *coordinationv1.Lease) { c.deleteLease() }, false, 1},
		"a restore with higher versions": {func(c *cluster, backup *coordinationv1.Lease) {
			backup.ResourceVersion = "1000000"
			c.restore(backup)
		}, false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t)
			first, second := cluster.pair()
			backup, _ := cluster.load()
			pass(time.Minute)
			first.set(refuses)
			second.set(refuses)
			pass(5 * time.Second)
			c.meanwhile(cluster, backup)

			early, late := second, first
			if c.standbyIsLate {
				early, late = first, second
			}
			early.set(works)
			pass(2 * time.Second)
			late.set(works)

			pass(time.Minute)
			if !first.MayAct() || first.relists.Load() != c.wantRelists || second.relists.Load() != c.wantRelists {
				t.Errorf("after %s, the leader is %s, and the replicas have listed %d and %d times",
					name, first.State(), first.relists.Load(), second.relists.Load())
			}
		})
	}
}

func TestFlappingDoesNotKeepADeadLeader(t *testing.T) {
	t.Parallel()
	for name, f := range outages {
		for _, period := range []time.Duration{time.Second, 3 * time.Second, 8 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				first, second := newCluster(t).pair()
				first.set(refuses)
				for began := time.Now(); second.State() == Standby; {
					if time.Since(began) > 3*time.Minute {
						t.Fatalf("when the API server %s in every other %s, nobody follows", name, period)
					}
					second.set(f)
					pass(period + 170*time.Millisecond)
					second.set(works)
					pass(period)
				}
			})
		}
	}
}

// Each replica meets its own random faults and freezes, the Lease is deleted now and then, and a
// replica that has exited is started again. The cluster fails the test if two of them act at once.
func TestTwoReplicasNeverActAtOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random, c := rand.New(rand.NewPCG(seed, 0)), newCluster(t)
			first, second := c.pair()
			replicas := []*replica{first, second, c.start(false)}
			for range 100 {
				i := random.IntN(len(replicas))
				switch {
				case replicas[i].State() == Deposed:
					replicas[i] = c.start(true)
				case random.IntN(15) == 0:
					c.deleteLease()
				default:
					replicas[i].set([]fault{
						works, works, works, refuses, isSilent, isSlow, deniesWrites, freezes,
					}[random.IntN(8)])
				}

				during(time.Duration(random.IntN(9000))*time.Millisecond, func() {
					if acting(replicas) > 1 {
						t.Fatalf("seed %d: two replicas act", seed)
					}
				})
			}

			for _, r := range replicas {
				r.set(works)
			}
			replicas = append(replicas, c.start(true))
			if pass(time.Minute); acting(replicas) != 1 {
				t.Errorf("seed %d: %d replicas act in the end", seed, acting(replicas))
			}
		})
	}
}

func acting(replicas []*replica) (n int) {
	for _, r := range replicas {
		if r.MayAct() || r.InTerm() {
			n++
		}
	}
	return n
}

func TestAFrozenLeaderServesNothingUntilANewRenewalHasEnded(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]fault{"while it leads": works, "while it is cut off": refuses} {
		synctest.Test(t, func(t *testing.T) {
			first := newCluster(t).leader()
			first.set(before)
			pass(20 * time.Second)
			first.set(freezes)
			pass(20 * time.Second)
			first.set(isSilent) // It wakes, and the request in which it froze fails at once.
			during(4*time.Second, func() {
				if first.State() != Unconfirmed {
					t.Fatalf("after a freeze %s, it is %s", name, first.State())
				}
			})

			if pass(2 * time.Second); first.State() != CutOff {
				t.Errorf("after a freeze %s and a failed renewal, it is %s", name, first.State())
			}
		})
	}
}

// The replica's ledger lacks the leases that were granted in between, and its --lease-startup-hold
// is over.
func TestALeaderIsDeposedIfAnotherMayHaveLed(t *testing.T) {
	t.Parallel()
	for reason, meanwhile := range map[string]func(*cluster, *replica){
		"another replica has taken the Lease": func(c *cluster, first *replica) {
			second := c.start(false)
			<-second.Elected()
			second.stop()
			first.set(works)
		},
		"the Lease is gone": func(c *cluster, first *replica) {
			c.deleteLease()
			first.set(works)
		},
		"could not be renewed for 1h0m0s": func(_ *cluster, first *replica) {
			if pass(59 * time.Minute); !first.Serves() {
				t.Error("it has stopped serving within the hour")
			}
			pass(time.Minute)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			first := c.leader()
			first.set(refuses)
			pass(20 * time.Second)
			meanwhile(c, first)
			if pass(time.Second); first.State() != Deposed {
				t.Fatalf("%s, but it is %s", reason, first.State())
			}
			if err := <-first.ended; err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("it has ended with %v, want %q", err, reason)
			}
		})
	}
}

func TestADeletedLeaseIsLeftToItsHolderForATerm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		first, second := c.pair()
		first.set(refuses)
		c.deleteLease()
		third := c.start(true)
		pass(10 * time.Second)
		first.set(works)
		if pass(time.Minute); !first.MayAct() || second.State() != Standby || third.State() != Standby {
			t.Errorf("the replicas are %s, %s and %s", first.State(), second.State(), third.State())
		}
	})
}

func TestALeaderThatStopsHandsOverAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first, second := newCluster(t).pair()
		first.stop()
		if pass(time.Second); first.Serves() || !second.MayAct() {
			t.Errorf("the replicas are %s and %s", first.State(), second.State())
		}
	})
}

func TestAFormerLeaderDoesNotReleaseItsSuccessorsLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		first, second := c.pair()
		first.set(refuses)
		<-second.Elected()
		pass(100 * time.Millisecond)
		first.set(works)
		first.stop()
		if holder := c.holder(); holder != second.o.Identity {
			t.Errorf("the holder is %q", holder)
		}
	})
}

// Earlier releases use client-go's elector, and run beside this one during an upgrade or a rollback.
func TestAnEarlierReleaseTakesPartInTheSameElection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		first := c.leader()
		ctx, stopEarlier := context.WithCancel(logr.NewContext(t.Context(), logr.Discard()))
		defer stopEarlier()

		go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				Client: c.connect(), LockConfig: resourcelock.ResourceLockConfig{Identity: "earlier"},
			},
			LeaseDuration: 12 * time.Second, RenewDeadline: 10 * time.Second,
			RetryPeriod: time.Second / 2, ReleaseOnCancel: true,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) {}, OnStoppedLeading: func() {},
			},
		})

		wantHolder := func(after time.Duration, want string) {
			t.Helper()
			if pass(after); c.holder() != want {
				t.Fatalf("the holder is %q, want %q", c.holder(), want)
			}
		}
		wantHolder(time.Minute, first.o.Identity)
		first.stop()
		wantHolder(2*time.Second, "earlier")

		second := c.start(true)
		wantHolder(time.Minute, "earlier")
		stopEarlier()
		wantHolder(time.Second, second.o.Identity)
	})
}

func TestAnOutageIsLoggedOnceForEachChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := newCluster(t).leader()
		for _, length := range []time.Duration{3 * time.Second, 5 * time.Minute} {
			first.set(refuses)
			pass(length)
			first.set(works)
			pass(time.Minute)
		}

		want := []string{
			"elected", "cannot be read or written", "can be used again",
			"cannot be read or written", `"since"="2000-01-01T00:01:15Z"`, "leading again",
		}

		got := first.lines()
		for i := range max(len(got), len(want)) {
			if len(got) != len(want) || !strings.Contains(got[i], want[i]) {
				t.Fatalf("the log is\n%s", strings.Join(got, "\n"))
			}
		}
	})
}
