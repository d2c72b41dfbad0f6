package audit

// requestsPerUnused is how many requests of a principal allow one unused connection to their host.
const requestsPerUnused = 20

// aheadEvent is a change in the number of unused connections that one principal has to one host.
type aheadEvent struct {
	account
	// change is 1 or -1.
	change int
	// requests is how many requests the Log had at that time.
	requests int
}

// OpensAhead records that a gateway begins to connect to host, although no request waits for the
// connection. Call release once the connection carries a request, or if it has failed without
// reaching the host. Until then it counts as unused, even after it is closed.
func (l *Log) OpensAhead(principal, host string) (release func()) {
	add := func(change int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.closed {
			l.ahead = append(l.ahead, aheadEvent{account{host, principal}, change, len(l.requests)})
		}
	}

	add(1)
	return func() { add(-1) }
}

// fewConnectionsAreUnused checks the limit on unused connections at every moment of the crawl,
// because a crawl can end at any moment. The limit applies to unhealthy sites and proxies too.
func (c *crawl) fewConnectionsAreUnused(breach report) {
	asked, unused, counted := map[account]int{}, map[account]int{}, 0
	for _, e := range c.ahead {
		for _, r := range c.requests[counted:e.requests] {
			asked[account{r.Host, r.Principal}]++
		}
		counted = e.requests

		unused[e.account] += e.change
		if e.change > 0 && unused[e.account] > asked[e.account]/requestsPerUnused {
			breach("%s has %d unused connections after %d requests", e.host, unused[e.account], asked[e.account])
		}
	}
}
