package gcpemulator

import (
	"maps"
	"time"
)

// Calls returns how many calls of a method were received, including rejected and lost ones.
func (e *Emulator) Calls(name string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.calls[name]
}

// AllCalls returns how many calls of each method have been received.
func (e *Emulator) AllCalls() map[string]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.calls)
}

// InFlight returns how many calls were delayed by Fault.ArriveAfter and have not yet arrived.
func (e *Emulator) InFlight() (n int) {
	e.locked(func(time.Time) { n = e.inFlight })
	return n
}

// SetBootDelay sets the boot time of instances that become visible from now on.
func (e *Emulator) SetBootDelay(d time.Duration) {
	e.locked(func(time.Time) { e.boot = d })
}

// HoldBoot keeps instances that become visible from now on from running until release is called.
func (e *Emulator) HoldBoot() (release func()) {
	const forever = 100 * 365 * 24 * time.Hour
	var before time.Duration
	e.locked(func(time.Time) { before, e.boot = e.boot, forever })

	return func() {
		e.locked(func(now time.Time) {
			e.boot = before
			for _, p := range e.projects {
				for _, in := range p.instances {
					if in.visible && (in.status == statusProvisioning || in.status == statusStaging) {
						e.run(in, now)
					}
				}
			}
		})
	}
}

// SetUnreachable sets whether a zone of a project is reachable. Its resources continue to exist.
func (e *Emulator) SetUnreachable(project, zone string, how Unreachable) {
	e.locked(func(time.Time) {
		if how == Reachable {
			delete(e.must(project).unreached, zone)
			return
		}
		e.must(project).unreached[zone] = how
	})
}

// SetListLag sets how far lists of instances and disks lag behind the actual state.
func (e *Emulator) SetListLag(d time.Duration) {
	e.locked(func(time.Time) { e.listLag = d })
}

// SetLoopingPages makes every page of a list link to a next page, which is the first page again.
func (e *Emulator) SetLoopingPages(on bool) {
	e.locked(func(time.Time) { e.looping = on })
}

// SetEmptyPages inserts n empty pages before the first page of every list.
func (e *Emulator) SetEmptyPages(n int) {
	e.locked(func(time.Time) { e.empty = n })
}

// ForgetRequests makes the emulator forget all requestIds.
func (e *Emulator) ForgetRequests() {
	e.locked(func(time.Time) {
		for _, p := range e.projects {
			clear(p.requests)
		}
	})
}

// ForgetOperations removes all finished operations, as if they had expired. It keeps the requestIds.
func (e *Emulator) ForgetOperations() {
	e.locked(func(time.Time) {
		for _, p := range e.projects {
			maps.DeleteFunc(p.operations, func(_ string, op *operation) bool { return !op.ended.IsZero() })
		}
	})
}
