package proxy

import (
	"fmt"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// drainPoll is how often a draining Proxy checks whether its leases have ended. The check only
// reads memory.
const drainPoll = time.Second

// drainLeft stops new leases on the instance, and returns how much longer the active leases may
// delay its removal. since is the start of the drain. The result is 0 if no lease is active.
func (ps *pass) drainLeft(since time.Time) time.Duration {
	if ps.r.Leases.Withdraw(ps.leaseKey()) == 0 {
		return 0
	}
	return max(0, ps.r.Intervals.Drain-ps.r.Clock.Since(since))
}

// awaitLeases requeues a Proxy whose instance still has active leases. It remembers the drain, so
// that stillDraining can continue it without calling the backend.
func (ps *pass) awaitLeases(since time.Time, left time.Duration) outcome {
	return report(func() ctrl.Result {
		d := &drain{since, ps.drainFingerprint()}
		ps.r.memory.with(ps.key, func(e *proxyMemory) { e.drain = d })
		return ps.requeueJittered(min(left, drainPoll))
	})
}

// drain describes an ongoing wait for leases to end: its start time, and the drainFingerprint of
// the last reconcile.
type drain struct {
	since       time.Time
	fingerprint string
}

// stillDraining continues a drain without calling the backend or the API server, as long as leases
// are active and nothing else has changed. Otherwise ok is false, and the caller must observe the
// instance and decide again.
func (ps *pass) stillDraining() (o outcome, ok bool) {
	var d *drain
	ps.r.memory.with(ps.key, func(e *proxyMemory) { d, e.drain = e.drain, nil })
	if d == nil || d.fingerprint != ps.drainFingerprint() {
		return o, false
	}
	left := ps.drainLeft(d.since)
	return ps.awaitLeases(d.since, left), left > 0
}

// drainFingerprint returns a string that changes whenever an input that could affect a drain
// changes. It uses only cached data.
func (ps *pass) drainFingerprint() string {
	ref, _ := ps.ref()
	inst, listed := ps.r.Observations.Seen(ps.p.Spec.Provider, ref.UID, ref.ID)
	verdict, _ := ps.r.Health.Verdict(ps.key)
	replaceable, unsure := ps.r.Health.Replaceable(ps.key, fleet.FromObject(ps.p, ps.creds).Subject())
	return fmt.Sprintln(ps.p.ResourceVersion, ps.inputsRevision(), ps.want.specHash, ps.blocked != nil,
		listed, inst.Identity, inst.State, inst.IP, verdict.Health, verdict.Held, replaceable, unsure)
}

// leaseKey returns the key under which the lease ledger tracks the leases on the Proxy's current
// instance.
func (ps *pass) leaseKey() fleet.LeaseKey { return fleet.FromObject(ps.p, ps.creds).LeaseKey() }
