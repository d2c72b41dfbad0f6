package audit

// Counts are the numbers of requests that the gateways report as sent. The keys are the values of
// the label "reason" of egress_gateway_sent_requests_total.
type Counts map[string]int64

// CheckCounts is the rest of Check, which is R59. It takes the logs of all crawls that the gateways
// have served.
func CheckCounts(terms Terms, counts Counts, logs ...*Log) error {
	var sum tally
	for _, l := range logs {
		sum.add(l, terms)
	}
	return check("R59", func(breach report) { sum.isCounted(counts, breach) })
}

// tally is what the clients have sent and the sites have received.
type tally struct {
	// reached counts the requests with at least one try.
	requests, reached int
	// visits counts the visits of all kinds. own includes the requests for robots.txt, which robots
	// counts.
	visits, tries, own, robots int
}

func (t *tally) add(l *Log, terms Terms) {
	l.mu.Lock()
	defer l.mu.Unlock()

	c := newCrawl(l, terms)
	t.requests += len(c.requests)
	t.visits += len(c.visits)
	t.own += len(c.own)

	for _, r := range c.requests {
		t.reached += min(len(r.tries), 1)
		t.tries += len(r.tries)
	}

	for _, v := range c.own {
		if v.URL == robotsPath {
			t.robots++
		}
	}
}

// isCounted checks that the gateways have counted every request that a site has received. A count
// may be too high, because a request that was sent need not arrive.
func (t *tally) isCounted(counts Counts, breach report) {
	first := counts["first"]
	tries := first + counts["retry"] + counts["second_try"] + counts["resume"]
	own := counts["control"] + counts["page_check"]
	atLeast := func(what string, counted int64, received int) {
		if counted < int64(received) {
			breach("the sites have received %d %s, and the gateway has counted %d", received, what, counted)
		}
	}

	atLeast("first tries", first, t.reached)
	atLeast("tries", tries, t.tries)
	atLeast("control requests and page checks", own, t.own-t.robots)
	atLeast("requests of the gateway's own", own+counts["robots"], t.own)
	atLeast("requests in all", tries+own+counts["robots"], t.visits)

	if first > int64(t.requests) {
		breach("the clients have sent %d requests, and the gateway has counted %d first tries", t.requests, first)
	}
}
