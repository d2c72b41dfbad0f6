package gateway

import (
	"crypto/sha256"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// client is an admitted client: who it is, and what its user name asks for. It does not change.
type client struct {
	parameters
	digest  gatewayapi.Digest
	account *account
}

// account counts what one principal uses, and has its recent requests. The gateway's mutex guards it.
type account struct {
	clients, sessions int
	recent            recent
}

func (c *client) sessionKey() sessionKey { return sessionKey{c.principal, c.session} }

// wants reports whether the user name of c selects p.
func (c *client) wants(p *proxy) bool {
	return c.filter.Matches(&p.spec.Proxy) && (c.session == "" || p.spec.Rotating.KeepsSessions()) && (c.pin == "" || c.pin == p.spec.Name)
}

// Admit implements forwardproxy.Backend.
func (g *Gateway) Admit(username, password string, ok bool) (forwardproxy.Route, *forwardproxy.Failure) {
	if !ok {
		return nil, forwardproxy.Unauthenticated
	}
	c, rejected := g.admit(username, password)
	if rejected != nil {
		return nil, rejected
	}
	return &route{client: c, g: g}, nil
}

// admit checks the credentials and the principal's limit. The client counts against that limit until dismissLocked.
func (g *Gateway) admit(username, password string) (*client, *failure) {
	c := &client{digest: sha256.Sum256([]byte(password))}
	invalid := c.parse(username)
	g.mu.Lock()
	defer g.mu.Unlock()
	login := g.loginOf(c)
	switch {
	case !g.freshLocked(g.o.Clock.Now()):
		return nil, notReady
	case login == nil:
		return nil, invalidCredentials
	case invalid != nil && strings.Contains(invalid.Text, password):
		return nil, invalidParameter("a key", "is the password; separate the two with a colon")
	case invalid != nil:
		return nil, invalid
	case c.inspect && !g.hasAuthority:
		return nil, noAuthority
	case c.ttl > g.maxTTL:
		return nil, invalidParameter("ttl", "must not exceed the operator's --max-lease-ttl of "+g.maxTTL.String())
	}
	c.principal = login.Name // the parsed name would keep the whole user name in memory
	if c.ttl == 0 {
		c.ttl = min(defaultTTL, g.maxTTL)
	}
	c.account = g.accounts[login.Name]
	if c.account == nil {
		c.account = &account{}
		g.accounts[login.Name] = c.account
	}
	if c.account.clients >= g.o.MaxPerPrincipal {
		return nil, tooManyOfPrincipal
	}
	if g.shared && !g.clients.HasRoom(c.principal, g.o.MaxConnections, true) {
		return nil, shareUsedUp
	}
	c.account.clients++
	g.clients.Add(c.principal, 1)
	return c, nil
}

func (g *Gateway) dismissLocked(c *client) {
	c.account.clients--
	g.clients.Add(c.principal, -1)
}
