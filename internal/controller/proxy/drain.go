package proxy

import (
	"fmt"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// drainPoll is how often a draining Proxy checks the ledger. The check is in memory.
const drainPoll = time.Second

// drainLeft stops new leases on the instance, and returns how long the live ones may still delay a removal that was decided at since.
func (ps *pass) drainLeft(since time.Time) time.Duration {
	if ps.r.Leases.Withdraw(ps.leaseKey()) == 0 {
		return 0
	}
	return max(0, ps.r.Intervals.Drain-ps.r.Clock.Since(since))
}

// awaitLeases ends a pass that has seen its instance and must wait for leases.
func (ps *pass) awaitLeases(since time.Time, left time.Duration) outcome {
	return report(func() ctrl.Result {
		d := &drain{since, ps.drainFingerprint()}
		ps.r.memory.with(ps.key, func(e *proxyMemory) { e.drain = d })
		return ps.requeueJittered(min(left, drainPoll))
	})
}

// drain is a wait for leases, with the facts on which it was decided.
type drain struct {
	since       time.Time
	fingerprint string
}

// stillDraining continues a drain without asking the backend or the API server, as long as leases are live and nothing else has
// changed. The pass that ends the drain observes and plans again.
func (ps *pass) stillDraining() (o outcome, ok bool) {
	var d *drain
	ps.r.memory.with(ps.key, func(e *proxyMemory) { d, e.drain = e.drain, nil })
	if d == nil || d.fingerprint != ps.drainFingerprint() {
		return o, false
	}
	left := ps.drainLeft(d.since)
	return ps.awaitLeases(d.since, left), left > 0
}

// drainFingerprint summarizes what can change the course of a drain and is known without a request.
func (ps *pass) drainFingerprint() string {
	ref, _ := ps.ref()
	inst, listed := ps.r.Observations.Seen(ps.p.Spec.Provider, ref.UID, ref.ID)
	verdict, _ := ps.r.Health.Verdict(ps.key)
	replaceable, unsure := ps.r.Health.Replaceable(ps.key, fleet.FromObject(ps.p, ps.creds).Subject())
	return fmt.Sprintln(ps.p.ResourceVersion, ps.inputsRevision(), ps.want.specHash, ps.blocked != nil,
		listed, inst.Identity, inst.State, inst.IP, verdict.Health, verdict.Held, replaceable, unsure)
}

// leaseKey is what leases on the recorded instance belong to.
func (ps *pass) leaseKey() fleet.LeaseKey { return fleet.FromObject(ps.p, ps.creds).LeaseKey() }
