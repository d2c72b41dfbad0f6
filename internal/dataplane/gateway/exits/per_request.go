package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"

// PerRequestUse says whether a request may use a proxy that has a price per request.
type PerRequestUse uint8

// The values of PerRequestUse. The zero value is for the gateway's own requests.
const (
	NotWorthPaying PerRequestUse = iota
	// Uncountable is for a tunnel, in which the gateway cannot count requests.
	Uncountable
	// PayIfOnlyChoice allows a proxy with a price per request once no other exit can take the request.
	PayIfOnlyChoice
	WorthPaying
)

// mayPayPerRequest reports whether the next try may use a proxy with a price per request.
func mayPayPerRequest(c *candidates) bool {
	switch use := c.request.PerRequest; {
	case len(c.beside) > 0, use == NotWorthPaying, use == Uncountable:
		return false
	case use == PayIfOnlyChoice:
		return !hasExitWithoutFee(c)
	}
	return true
}

// hasExitWithoutFee reports whether a proxy without a price per request can take the request, now
// or after a pause.
func hasExitWithoutFee(c *candidates) bool {
	for p := range c.m.view.ClassOf(c.client).Members(c.need.Tiers.Allowed()) {
		if !p.PerRequest && isUnrefused(c, p) {
			return true
		}
	}
	return false
}

// asksForPerRequest reports whether the operator should consider proxies with a price per request.
// It is false for all requests that match no such proxy, so that the operator keeps those requests
// in one queue.
func asksForPerRequest(c *candidates) bool { return matchesPerRequest(c) && mayPayPerRequest(c) }

func matchesPerRequest(c *candidates) bool {
	return c.m.view.ClassOf(c.client).CountIf(func(k inventory.Kind) bool { return k.PerRequest }) > 0
}

// isTooCostly reports whether proxies of kind k have a price per request that the request must not pay.
func isTooCostly(c *candidates, k inventory.Kind) bool { return k.PerRequest && !mayPayPerRequest(c) }

// HasOnlyPaidExits reports whether client can reach host only through a proxy with a price per
// request. Such a proxy is not used for tunnels, whose requests cannot be counted.
func (m *Manager) HasOnlyPaidExits(client *Client, host string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	c := new(m.candidatesFor(&request{Client: client, Host: host, PerRequest: Uncountable}))
	if !matchesPerRequest(c.at(m.o.Clock.Now())) {
		return false
	}
	if pinned := m.view.Proxy(client.Pin); pinned != nil {
		return pinned.PerRequest
	}
	if l := m.inventory.Leases.OfSession(client); l != nil && l.IsAlive(c.now) {
		return l.Exit.Proxy.PerRequest
	}
	return !hasExitWithoutFee(c)
}

// isUncounted reports whether t is a tunnel whose proxy has been given a price per request since it
// began.
func isUncounted(t *Try) bool {
	return t.exit.Proxy.PerRequest && t.purpose == forRelay && t.request().PerRequest == Uncountable
}
