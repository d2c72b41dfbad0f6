package main

// peerAttempts is how often a simulated peer tries a request. Two attempts get every page, and more
// would only repeat a forbidden robots.txt.
const peerAttempts = 2

// peer is another product's way to choose between the pool and the vendor.
type peer struct {
	name string
	// forSite returns a function with the state for one site. That function reports whether the
	// next attempt uses the vendor.
	forSite func() func(retry bool) bool
}

func peers() []peer {
	return []peer{
		{"crawlee", func() func(bool) bool { return (&crawleeTiers{}).next }},
		// Bright Data's waterfall sends every request through the cheapest tier first, and
		// remembers nothing.
		{"waterfall", func() func(bool) bool { return func(retry bool) bool { return retry } }},
	}
}

// simulate sends the requests of the row "tiers" one at a time, so that the peer knows the result
// of each before it chooses again.
func (p peer) simulate() (total tierCounts) {
	for _, site := range newTierSites() {
		usesVendor := p.forSite()
		for _, path := range pathsOfSite(pagesPerSite) {
			for attempt := range peerAttempts {
				if site.admit(path, usesVendor(attempt > 0)) {
					break
				}
			}
		}
		site.addTo(&total)
	}
	return total
}

// crawleeTiers is the algorithm of proxy_configuration.py in crawlee-python 8ea5bde7, for one host
// and two tiers. Tier 1 is the vendor.
type crawleeTiers struct {
	scores  [2]int
	current int
}

func (c *crawleeTiers) next(retry bool) bool {
	const penalty = 10
	if retry {
		c.scores[c.current] += penalty
	}

	other := 1 - c.current
	c.scores[other] = max(c.scores[other]-1, 0)
	if own := c.scores[c.current]; own > c.scores[other] || own == c.scores[other] && other < c.current {
		c.current = other
	}
	return c.current == 1
}
