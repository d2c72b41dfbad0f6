package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"

// IsPinned reports whether the client has chosen the proxy of t.
func (t *Try) IsPinned() bool { return t.client.Pin != "" }

// IsBound reports whether the request of t has a session or a login.
func (t *Try) IsBound() bool { return t.subject.Bound }

// AvoidExit makes the principal of t prefer other exits at its site. It follows a doubted response to
// t (site.Doubt), for whose URL another exit has got the real page.
func (t *Try) AvoidExit() {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()

	switch now := m.o.Clock.Now(); {
	case t.exit.Vendor != nil:
		m.inventory.Vendor.Renew(t.exit.Vendor, now)
	case t.Site().Learns():
		m.evidence.Sites.Open(&t.subject, now).RestFor(t.client.Principal, m.view.Describe(t.exit), now)
	}
}

// mayGetWrongPage reports whether an exit may give the request a wrong page. An exit that has lacked an
// expected text is left to the requests whose pages must have that text.
func (c *candidates) mayGetWrongPage(suspicion blocks.WrongPages, use searchUse) bool {
	if suspicion == (blocks.WrongPages{}) {
		return false
	}

	if lacked, namespace := suspicion.Lacks(); lacked != 0 {
		governing := c.m.view.SiteOf(namespace, c.request.Host)
		if governing.TextsFor(c.request.Page.Path) != lacked && governing.Expects(lacked) {
			return true
		}
	}

	rests, hasRested := suspicion.RestsFor(c.client.Principal, c.now)
	return rests && (use != forQueueThatLacksExits || !hasRested)
}
