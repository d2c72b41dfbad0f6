package exits

import (
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/hostlist"
)

// hostLists has the hosts of the logins that are limited to some. A filter checks each request when it arrives. These checks apply a
// changed list to the requests that have passed it.
type hostLists struct {
	byLogin atomic.Pointer[map[gatewayapi.Digest]*hostlist.List]
}

func (h *hostLists) set(logins []gatewayapi.Login) {
	byLogin := map[gatewayapi.Digest]*hostlist.List{}
	for _, login := range logins {
		if login.Hosts != nil {
			byLogin[login.Digest] = login.Hosts
		}
	}
	h.byLogin.Store(&byLogin)
}

func (h *hostLists) of(c *Client) *hostlist.List {
	byLogin := h.byLogin.Load()
	if byLogin == nil {
		return nil
	}
	return (*byLogin)[c.Password]
}

// refuse reports whether q names a host that is not allowed.
func (h *hostLists) refuse(q *Query) bool {
	_, refused := h.of(q.Client).Refuses(hostlist.Request{Address: q.Page.Address, ServerName: q.Host, Authority: q.Page.Authority, Target: q.Page.Path})
	return refused
}

// admit prepares a new try. The list can have changed since its exit was chosen, if that took a call to the operator.
func (h *hostLists) admit(t *Try) {
	t.screened = h.of(t.client) != nil
	if t.screened && h.forbid(t) {
		t.link.cut()
	}
}

// forbid reports whether t must be cut.
func (h *hostLists) forbid(t *Try) bool {
	hosts := h.of(t.client)
	switch {
	case hosts == nil:
		return false
	case t.request == nil:
		return !hosts.Allows(t.host)
	case t.purpose == forRelay && !t.screened: // nobody has read its server name
		return true
	}
	return h.refuse(&t.request.query) || t.serverName != "" && !hosts.Allows(t.serverName)
}

// HostsOf returns those that c may reach. It takes no lock.
func (m *Manager) HostsOf(c *Client) *hostlist.List { return m.hosts.of(c) }

// AwaitsServerName reports whether the tunnel of t may carry TLS only after AllowsServerName.
func (t *Try) AwaitsServerName() bool { return t.screened }

// AllowsServerName reports whether the client may use name in the tunnel of t, which is cut once a changed list no longer allows that.
func (t *Try) AllowsServerName(name string) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.serverName = name
	return t.m.hosts.of(t.client).Allows(name)
}
