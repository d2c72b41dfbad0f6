package pool

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func TestRotation_BehindAQuotaNamesTheRemedies(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 3, rotation: {afterBans: 1}}`)
	w.quota[""] = 3
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(time.Minute)
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonNoRoomToSurge,
		"raise the provider's maxInstances or the cloud's quota")
}

func TestRotation_CountsBansOncePerLeaseWithinTheWindow(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 1, rotation: {afterBans: 2}}`)
	name := w.names(isReady)[0]
	w.report(name, lease.ResultBanned)
	w.run(settings.CooldownWindow)
	held, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: time.Minute})
	for range 3 {
		err = errors.Join(err, w.ledger.Report(context.Background(), held.ID, lease.Report{Result: lease.ResultBanned}))
		w.report(name, lease.ResultRateLimited)
	}
	w.run(2 * time.Minute)
	want(t, "error", err, nil)
	want(t, "members created", len(w.created), 0)

	w.report(name, lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"banned": 1})
	want(t, "fewest Ready members", w.lowestReady, 1)
	want(t, "last Event", w.events[len(w.events)-1],
		"MemberDeleted: deleting member "+name+" (exit 10.0.0.1) because it reached rotation.afterBans")
}

func TestRotation_NeedsAKnownExit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 2, rotation: {afterBans: 1}}`)
	w.exit = func(int) string { return "" }
	w.settle()
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "members created", len(w.created), 2)
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonExitUnknown, "observeExit")
}

func TestRotation_PausesAfterThreeBannedExitsInARow(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 2, rotation: {afterBans: 1, maxPerHour: 100}}`)
	name, fresh := w.names(isReady)[0], w.exit
	banned := w.proxies[name].Status.ExitAddress
	w.exit = func(int) string { return banned }
	w.report(name, lease.ResultBanned)
	w.run(8 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"exit_repeated": 3})
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonExitsRepeat, "")

	w.exit = fresh
	w.run(settings.CooldownWindow)
	w.report(name, lease.ResultBanned)
	w.run(2 * time.Minute)
	want(t, "deletions after the pause", w.deleted, map[string]int{"exit_repeated": 3, "banned": 1})
	want(t, "repeated exits", w.pool.Status.Rotation.RepeatedExits, nil)
}

func TestRotation_SpreadsMaxAge(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 40, rotation: {maxAge: 100m}}`)
	w.run(88 * time.Minute)
	want(t, "members created before 90% of the age", len(w.created), 0)
	if w.run(6 * time.Minute); len(w.created) < 5 || len(w.created) > 35 {
		t.Errorf("%d of 40 members were replaced at 95%% of the age", len(w.created))
	}
	w.run(8 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"expired": 40})
}

func TestHealth_ReplacesUnhealthyMembersUnlessMostAre(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ replicas, broken, replaced int }{{1, 1, 1}, {4, 2, 2}, {4, 3, 0}} {
		w := started(t, fmt.Sprint("replicas: ", c.replicas))
		for _, name := range w.names(isReady)[:c.broken] {
			w.broken[name] = true
		}
		w.run(4 * time.Minute)
		want(t, "members created before replaceUnhealthyAfter", len(w.created), 0)
		w.run(time.Hour)
		want(t, fmt.Sprintf("members created for %+v", c), len(w.created), c.replaced)
		if c.replaced == 0 {
			w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonMostUnhealthy, "")
		}
	}
}

func TestRotation_MembersAreKeptWhileABudgetPausesTheirProbes(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 3`)
	w.broken[w.names(isReady)[0]] = true
	w.run(time.Minute)
	w.probesPaused = true
	w.edit(`replicas: 4`)
	w.run(3 * time.Hour)
	want(t, "members created and deleted", []int{len(w.created), len(w.deleted)}, []int{1, 0})
	w.wantReason(v1alpha1.ConditionReady, v1alpha1.PoolReasonMembersFailing, v1alpha1.ReasonProbesPaused)

	w.probesPaused = false
	w.run(10 * time.Minute)
	want(t, "deletions", w.deleted, map[string]int{"unhealthy": 1})
	want(t, "Ready members", w.count(isReady), 4)
}
