package exits

// removedProxies has the IDs of the proxies that have left the view, until what is known about them is dropped. That happens in the
// second sweep after they have left, because a proxy can return, and its last tries still count for its sites' rates.
type removedProxies struct{ recent, older map[string]bool }

func (r *removedProxies) add(id string) {
	if r.recent == nil {
		r.recent = map[string]bool{}
	}
	r.recent[id] = true
}

func (r *removedProxies) returned(id string) {
	delete(r.recent, id)
	delete(r.older, id)
}

// sweep returns the IDs that are due.
func (r *removedProxies) sweep() map[string]bool {
	due := r.older
	*r = removedProxies{older: r.recent}
	return due
}
