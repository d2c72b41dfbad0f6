package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"

// HostsOf returns the hosts that c may reach, or nil for all. It takes no lock. A filter checks
// each request when it arrives, and the checks in this file apply a changed list to the requests
// that have passed it.
func (m *Manager) HostsOf(c *Client) *hostlist.List {
	return m.view.HostsOf(c)
}

// screening is what the hosts of a principal mean for one try.
type screening struct {
	// applies says that the principal had hosts when the try began. serverName is what the client
	// has then sent in its tunnel.
	applies    bool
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
	case t.purpose == forRelay && !t.screening.applies: // the gateway has not read the server name of the tunnel
		return true
	}
	return t.request().isRefusedBy(hosts) || t.screening.serverName != "" && !hosts.Allows(t.screening.serverName)
}

// AwaitsServerName reports whether the tunnel of t may carry TLS only after AllowsServerName.
func (t *Try) AwaitsServerName() bool { return t.screening.applies }

// AllowsServerName reports whether the client may use name in the tunnel of t, which is cut once a
// changed list no longer allows that.
func (t *Try) AllowsServerName(name string) bool {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.screening.serverName = name
	return t.m.HostsOf(t.client).Allows(name)
}
