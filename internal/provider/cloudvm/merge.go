package cloudvm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// merge combines the machines that one Proxy has under one ID into a single instance. attempt is the
// attempt in the Proxy's status, or 0 when listing. The result does not depend on the order of machines.
func (p *protocol) merge(machines []provider.Instance, attempt int64) provider.Instance {
	rank := func(m provider.Instance) int {
		switch {
		case m.State == provider.StateDeleting:
			return 2
		case m.Marks.Attempt == attempt:
			return 1
		}
		return 0
	}
	inst := slices.MinFunc(machines, func(a, b provider.Instance) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Marks.Attempt, b.Marks.Attempt),
			cmp.Compare(a.Identity, b.Identity))
	})

	live := 0
	for _, m := range machines {
		if m.State != provider.StateDeleting && (attempt == 0 || m.Marks.Attempt == inst.Marks.Attempt) {
			live++
		}
	}

	if live > 1 {
		// Reporting one duplicate machine as running would leave the other duplicates billed and
		// unnoticed.
		inst.State, inst.Err = provider.StateFailed, fmt.Errorf("the cloud has %d machines for this instance", live)
		inst.IP, inst.Port, inst.ExitAddress = "", 0, ""
	}

	if inst.State == provider.StateFailed {
		inst.Err = p.fail(provider.ErrTransient, OpCreate, inst.ID, inst.Err)
		inst.Left, inst.Message = true, provider.Cause(inst.Err)
	}
	return inst
}
