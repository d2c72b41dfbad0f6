package crash

import (
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// move is one thing that can happen next.
type move struct {
	name string
	cost allowance
	do   func()
}

// jumps are the times by which the clock can jump during a reconcile. The first exceeds the call
// timeout, and the second exceeds every window.
var jumps = [...]time.Duration{31 * time.Second, 100 * time.Second}

// moves returns what can happen next. The first move is always that the current operator continues.
func (d *operatorPair) moves() []move {
	all := []move{{"go on", allowance{}, d.step}}
	if d.stepsDone < len(d.scenario.steps) && d.scenario.steps[d.stepsDone].anytime {
		all = append(all, move{"meanwhile", allowance{}, d.nextStep})
	}
	if d.left.switches > 0 {
		all = append(all, d.switches()...)
	}
	if d.left.disruptions > 0 {
		all = append(all, d.disruptions()...)
	}
	return all
}

// switches returns the moves that let the other operator continue.
func (d *operatorPair) switches() []move {
	all := []move{{"switch", allowance{1, 0}, d.switchOperator}}
	if d.left.disruptions == 0 {
		return all
	}

	for _, j := range jumps {
		all = append(all, move{"switch after " + j.String(), allowance{1, 1}, func() { d.pause(j); d.switchOperator() }})
	}
	if d.other().idle() {
		for _, old := range d.old() {
			all = append(all, move{"switch to a cache at version " + old.ResourceVersion, allowance{1, 1}, func() {
				d.other().cache = old
				d.switchOperator()
			}})
		}
	}
	return all
}

// disruptions returns the moves that pause or kill the current operator, or lose its response.
func (d *operatorPair) disruptions() (all []move) {
	op, cost := d.current(), allowance{0, 1}
	if !op.idle() {
		for _, j := range jumps {
			all = append(all, move{"pause for " + j.String(), cost, func() { d.pause(j); d.step() }})
		}
		all = append(all, move{"die", cost, op.start})
	}

	if op.task.at == atSendCreate || op.task.at == atSendDelete {
		for _, f := range []providertest.Fault{{Applied: true}, {ArriveAfter: callTimeout - time.Second}} {
			all = append(all, move{fmt.Sprintf("the answer is lost, the call arrives after %s", f.ArriveAfter), cost, func() {
				op.fault = f
				d.step()
			}})
		}
	}
	return all
}

func (d *operatorPair) switchOperator() {
	d.cur = 1 - d.cur
	d.step()
}

func (d *operatorPair) pause(j time.Duration) {
	d.clock.Step(j)
	d.watch()
}

// old returns the versions of the object that a stale cache may serve: the first and the second to
// last.
func (d *operatorPair) old() []*v1alpha1.Proxy {
	switch n := len(d.versions); n {
	case 0, 1:
		return nil
	case 2:
		return d.versions[:1]
	default:
		return []*v1alpha1.Proxy{d.versions[0], d.versions[n-2]}
	}
}

// state returns a fingerprint of everything that determines how the run can continue and what the
// checks will report. It includes preexisting, because only the checks depend on whether an
// instance appeared before or after a step of the scenario.
func (d *operatorPair) state() fingerprint {
	return fingerprint(0).with(d.ops[0].past, d.ops[0].task.at, d.ops[1].past, d.ops[1].task.at,
		d.written, d.sent, d.cur, d.stepsDone, d.preexisting, d.clock.Now().UnixNano())
}
