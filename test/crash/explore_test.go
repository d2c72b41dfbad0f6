package crash

import (
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// maxSteps is the number of steps within which one operator alone must converge.
const maxSteps = 3000

// begin brings the world into the scenario's initial state.
func (d *operatorPair) begin() error {
	if d.scenario.settled {
		for d.unsettled() != nil {
			if d.steps > maxSteps {
				return fmt.Errorf("before the plot began: %w", d.unsettled())
			}
			d.round()
		}
		d.clock.Step(time.Hour)
	}

	d.versions = []*v1alpha1.Proxy{d.get()}
	for d.stepsDone < len(d.scenario.steps) && !d.scenario.steps[d.stepsDone].anytime {
		d.nextStep()
	}
	return nil
}

// play runs the scenario with the decisions of by, until the current operator alone has converged.
// It stops early if known reports that everything that can follow has been explored.
func (d *operatorPair) play(by decider, known func() bool) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r) // so that its schedule is reported
		}
	}()

	if err := d.begin(); err != nil {
		return err
	}

	for d.steps = 0; d.steps < maxSteps; {
		if d.current().idle() && d.unsettled() == nil {
			if d.stepsDone == len(d.scenario.steps) {
				return d.end()
			}
			d.nextStep()
		}
		if known() {
			return nil
		}

		ways := d.moves()
		way := 0
		if len(ways) > 1 {
			way = by.decide(len(ways))
		}
		if way > 0 {
			d.log("-> %s", ways[way].name)
		}

		d.left = d.left.less(ways[way].cost)
		if ways[way].do(); d.broken != nil {
			return d.broken
		}
	}

	return fmt.Errorf("one operator alone does not get there: %w", d.unsettled())
}

// end resumes the other operator wherever it had stopped, and its remaining actions must change
// nothing. The two operators then alternate, and do so again an hour later.
func (d *operatorPair) end() error {
	for _, later := range []time.Duration{0, time.Hour} {
		d.clock.Step(later)
		if err := d.takeTurns(); err != nil {
			return err
		}
	}
	return nil
}

func (d *operatorPair) takeTurns() error {
	for i := range maxPasses {
		d.cur = 1 - d.cur
		if d.round(); d.broken != nil {
			return d.broken
		}
		if i >= 3 && d.unsettled() == nil {
			return nil
		}
	}
	return fmt.Errorf("both operators together do not get there: %w", d.unsettled())
}
