package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"

// HostsOf returns the hosts that c may reach, or nil for all. It takes no lock. A filter checks
// each request when it arrives, and the checks in this file apply a changed list to the requests
// that have already passed that filter.
func (m *Manager) HostsOf(c *Client) *hostlist.List {
	return m.view.HostsOf(c)
}

// hostListCheck holds what is needed to check one try against its principal's list of allowed hosts.
type hostListCheck struct {
	// applies says that the principal had a list of allowed hosts when the try began.
	applies bool
	// serverName is the TLS server name that the client has sent in its tunnel. It is recorded only
	// if applies is true.
	serverName string
}

func (q *Query) isRefusedBy(hosts *hostlist.List) bool {
	_, refused := hosts.Refuses(hostlist.Request{
		Address:    q.Page.Address,
		ServerName: q.Host,
		Authority:  q.Page.Authority,
		Target:     q.Page.Path,
	})
	return refused
}

func (t *Try) breaksHostList() bool {
	hosts := t.m.HostsOf(t.client)
	switch {
	case hosts == nil:
		return false
	case t.purpose == forCheck:
		return !hosts.Allows(t.subject.Host)
	case t.purpose == forRelay && !t.hostListCheck.applies: // the gateway has not read the server name of the tunnel
		return true
	}

	return t.request().isRefusedBy(hosts) ||
		t.hostListCheck.serverName != "" && !hosts.Allows(t.hostListCheck.serverName)
}

// AwaitsServerName reports whether the tunnel of t may carry TLS only after AllowsServerName has
// approved the TLS server name.
func (t *Try) AwaitsServerName() bool { return t.hostListCheck.applies }

// AllowsServerName reports whether the client may use the TLS server name in the tunnel of t. The
// tunnel is cut later if the list of allowed hosts changes and no longer allows the name.
func (t *Try) AllowsServerName(name string) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.hostListCheck.serverName = name
	return t.m.HostsOf(t.client).Allows(name)
}
