package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"

// HostsOf returns the hosts that c may reach, or nil for all. It takes no lock. A filter checks each request when it arrives, and the
// checks in this file apply a changed list to the requests that have passed it.
func (m *Manager) HostsOf(c *Client) *hostlist.List {
	if login := m.view.settings.Load().logins[c.Password]; login != nil {
		return login.Hosts
	}
	return nil
}

func (q *Query) isRefusedBy(hosts *hostlist.List) bool {
	_, refused := hosts.Refuses(hostlist.Request{Address: q.Page.Address, ServerName: q.Host, Authority: q.Page.Authority, Target: q.Page.Path})
	return refused
}

func (t *Try) breaksHostList() bool {
	hosts := t.m.HostsOf(t.client)
	switch {
	case hosts == nil:
		return false
	case t.request == nil:
		return !hosts.Allows(t.host)
	case t.purpose == forRelay && !t.screened: // nobody has read its server name
		return true
	}
	return t.request.query.isRefusedBy(hosts) || t.serverName != "" && !hosts.Allows(t.serverName)
}

// AwaitsServerName reports whether the tunnel of t may carry TLS only after AllowsServerName.
func (t *Try) AwaitsServerName() bool { return t.screened }

// AllowsServerName reports whether the client may use name in the tunnel of t, which is cut once a changed list no longer allows that.
func (t *Try) AllowsServerName(name string) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.serverName = name
	return t.m.HostsOf(t.client).Allows(name)
}
