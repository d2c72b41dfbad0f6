package crash

import (
	"context"
	"errors"
	"fmt"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// operatorPair is one Proxy and one backend with two operators of the same installation, such as a
// paused former leader and its successor.
type operatorPair struct {
	*world
	cloud     *providertest.Backend
	scenario  scenario
	ops       [2]*operator
	cur       int // the operator that runs next, unless a move switches
	left      allowance
	stepsDone int // the number of scenario steps taken

	// versions holds the object's versions since the scenario began, for stale caches to serve.
	versions []*v1alpha1.Proxy
	// written and sent summarize the histories of the object and of the backend.
	written, sent fingerprint
	broken        error // the first violated invariant
	steps         int
	log           func(format string, args ...any)
}

func newOperatorPair(kind providertest.Kind, vis visibility, p scenario) *operatorPair {
	clk := clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	d := &operatorPair{scenario: p, log: func(string, ...any) {}, world: &world{
		preexisting: map[string]bool{},
		clock:       clk, vis: vis, killAt: -1,
		api: newAPI(),
	}}

	d.cloud = providertest.NewBackend(kind, clk, vis.inMemory())
	d.backend = memory{d.cloud}
	d.cloud.OnCall(d.fault)
	d.create()

	for i := range d.ops {
		d.ops[i] = &operator{d: d, name: string(rune('A' + i))}
		d.ops[i].start()
	}
	return d
}

// close ends the operators' goroutines.
func (d *operatorPair) close() {
	for _, op := range d.ops {
		op.stop()
	}
}

func (d *operatorPair) current() *operator { return d.ops[d.cur] }
func (d *operatorPair) other() *operator   { return d.ops[1-d.cur] }

// step runs the current operator to its next parking place. If its reconcile had ended, the clock
// first advances by its wait.
func (d *operatorPair) step() {
	op := d.current()
	if op.idle() {
		d.clock.Step(op.wait)
	}

	d.steps++
	d.log("%s %s: %s", d.clock.Now().Format("15:04:05.000"), op.name, op.task.at)
	op.task.step()
	d.watch()
}

// round runs the current operator to the end of its reconcile.
func (d *operatorPair) round() {
	for d.step(); !d.current().idle(); d.step() {
	}
}

// fault chooses the fault for a call to the backend. A creation or deletion parks once more here,
// because the other operator may act between the provider's last check and its call.
func (d *operatorPair) fault(op string, ref provider.Ref) providertest.Fault {
	place := map[string]string{providertest.OpCreate: atSendCreate, providertest.OpDelete: atSendDelete}[op]
	if place == "" {
		return providertest.Fault{}
	}

	who := d.current()
	who.park(place)
	if op == providertest.OpDelete {
		d.checkDeletion(ref)
	} else if !d.scenario.overdue && !d.clock.Now().Before(d.window().Deadline(ref)) {
		// The call's context knows only the real clock, so the deadline is enforced here.
		return providertest.Fault{Err: context.DeadlineExceeded}
	}

	d.sent = d.sent.with(who.past, place, who.fault, d.clock.Now().UnixNano())
	f := who.fault
	who.fault = providertest.Fault{}
	if f.ArriveAfter > 0 && op == providertest.OpCreate {
		// The call arrives as late as its deadline allows.
		f.ArriveAfter = ref.RequestedAt.Add(callTimeout - time.Millisecond).Sub(d.clock.Now())
	}
	return f
}

// wrote records that a writer with the given history has changed the object.
func (d *operatorPair) wrote(past fingerprint) {
	d.written = d.written.with(past)
	if p := d.get(); p != nil {
		d.versions = append(d.versions, p)
	} else if left := d.backend.Instances(); len(left) > 0 && !d.scenario.restored {
		d.fail("the finalizer was released while there was %v", left)
	}
}

// nextStep takes the next step of the scenario.
func (d *operatorPair) nextStep() {
	for _, i := range d.backend.Instances() {
		d.preexisting[i.Identity] = true
	}
	d.log("%s %s", d.clock.Now().Format("15:04:05.000"), d.scenario.steps[d.stepsDone].name)
	d.scenario.steps[d.stepsDone].do(d.world)
	d.stepsDone++
	d.wrote(fingerprint(d.stepsDone))
}

// watch checks the invariants that must hold in every interleaving. It does not check that an ID
// has at most one instance, because all three backends guarantee that.
func (d *operatorPair) watch() {
	p, visible, wanted := d.get(), 0, ""
	kept := d.wanted == "" || d.preexisting[d.wanted]
	for _, i := range d.backend.Instances() {
		if !i.Pending {
			visible++
		}
		if i.Deleting {
			continue
		}
		kept = kept || i.Identity == d.wanted
		if p != nil && p.DeletionTimestamp.IsZero() && !d.preexisting[i.Identity] && isDesired(p, i) {
			wanted = i.Identity
		}
	}

	if !kept {
		d.fail("the instance that is on record and as desired was removed (identity %s)", d.wanted)
	}

	d.wanted, d.maxVisible = wanted, max(d.maxVisible, visible)
	if visible > 1 && !d.scenario.restored && !d.scenario.overdue {
		d.fail("%d instances at one time: %v", visible, d.backend.Instances())
	}
}

// checkDeletion checks the deletion of an instance whose Proxy is not being deleted. The deletion
// must not rely on a cached read alone. A stray instance may be deleted only after the reads that
// the type evidence describes.
func (d *operatorPair) checkDeletion(ref provider.Ref) {
	p := d.get()
	if p == nil || !p.DeletionTimestamp.IsZero() {
		return
	}

	if !d.current().proven {
		d.fail("a deletion of %s attempt %d is sent although nothing proves what the pass read", ref.ID, ref.Attempt)
	}
	if op := d.current(); ref.ID != op.asked && op.evidence != sawRecorded {
		d.fail("a deletion of the stray %s attempt %d is sent although nobody has seen what is on record", ref.ID, ref.Attempt)
	}
}

// isDesired reports whether i is the instance in the status, and matches the spec.
func isDesired(p *v1alpha1.Proxy, i providertest.Leftover) bool {
	template := ""
	if p.Spec.CloudInit != nil {
		template = p.Spec.CloudInit.Inline
	}
	return i.ID == p.Status.ProviderID && p.Status.Instance != nil && i.Marks.Attempt == p.Status.Instance.Attempt &&
		provider.SameSpec(i.Marks.Spec, inputOf(p, template)) && p.Status.Replaced == p.Annotations[v1alpha1.AnnotationReplace]
}

func (d *operatorPair) fail(format string, args ...any) {
	if d.broken == nil {
		d.broken = fmt.Errorf(format, args...)
		d.log("BROKEN: %v", d.broken)
	}
}

// unsettled returns an error that says how the Proxy differs from the scenario's expected result.
func (d *operatorPair) unsettled() error {
	p := d.get()
	switch {
	case d.cloud.InFlight() > 0:
		return errors.New("a call is on its way")
	case p == nil && d.gone():
		if left := d.backend.Instances(); len(left) > 0 {
			return fmt.Errorf("left behind: %v", left)
		}
		return nil
	}

	if err := d.converged(); err != nil {
		return err
	}
	if d.scenario.renewed && d.preexisting[d.backend.Instances()[0].Identity] {
		return errors.New("still the old instance")
	}
	if !p.DeletionTimestamp.IsZero() || p.Status.IP == "" || !isDesired(p, d.backend.Instances()[0]) {
		return fmt.Errorf("not as desired: %v; spec %+v; status %+v", d.backend.Instances(), p.Spec, p.Status)
	}
	return nil
}

// gone reports whether the scenario has ended with the deletion of the Proxy.
func (d *operatorPair) gone() bool { return d.stepsDone == len(d.scenario.steps) && d.scenario.deleted }
