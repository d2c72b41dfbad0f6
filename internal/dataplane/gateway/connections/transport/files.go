package transport

// closedPerShortage is how many idle connections are closed when the process has run out of open
// files. More than one leaves room for new clients and for probes.
const closedPerShortage = 8

// unusedLimits divides half of the limit on open files between idle connections and spares. The other
// half is for clients, requests and probes.
func unusedLimits(openFiles int) (idle, spares int) {
	spares = min(maxSpares, openFiles/8)
	return openFiles/2 - spares, spares
}

// freeFiles closes some old idle connections, or else the spares. It reports whether there were any.
func (t *Transport) freeFiles() bool {
	return t.idle.closeAnyOld(closedPerShortage) || t.spares.discardAll()
}
