package crash

import "fmt"

// checkWantedInstance checks that the instance that must not be removed still exists. That is an
// instance that is in the status, matches the spec, appeared after the flow's last step, and cannot
// still fail late or halfway. step is true if a step is about to be taken.
func (w *world) checkWantedInstance(step bool) {
	p, kept := w.get(), w.wanted == ""
	was := w.wanted
	w.wanted = ""

	for _, i := range w.backend.Instances() {
		kept = kept || i.Identity == was && !i.Deleting
		if step {
			w.preexisting[i.Identity] = true
		} else if p != nil && p.DeletionTimestamp.IsZero() && !i.Deleting && !w.preexisting[i.Identity] && isDesired(p, i) &&
			(!w.vis.fail && !w.vis.bySteps || w.backend.Serving(p.Status.IP, p.Status.Port) == i.Identity) {
			w.wanted = i.Identity
		}
	}

	if !kept && w.removed == nil {
		w.removed = fmt.Errorf("the instance that is on record and as desired was removed (identity %s)", was)
	}
}
