package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
)

// MaxWait bounds Client.Wait.
const MaxWait = 300 * time.Second

// Client is who makes a request, and what its user name asks for. It does not change once it has been admitted.
type Client struct {
	Principal string
	Password  gatewayapi.Digest
	Filter    gatewayapi.Filter
	// Selector is Filter as text. It is equal for equal filters.
	Selector        string
	Session, Target string
	// Strict says that the session must never change its exit.
	Strict bool
	// Mirror asks to show every site the client's own handshake.
	Mirror bool
	// Pin is the namespace/name of the only proxy to use, or empty. That is used whatever is held against it, and nothing is learned.
	Pin       string
	TTL, Wait time.Duration
}

func (c *Client) sessionKey() sessionKey { return sessionKey{c.Principal, c.Session} }

// wants reports whether the user name of c selects p.
func (c *Client) wants(p *proxy) bool {
	return c.Filter.Matches(&p.spec.Proxy) && (c.Session == "" || p.spec.Rotating.KeepsSessions()) && (c.Pin == "" || c.Pin == p.spec.Name)
}

// Query says what a Search is for.
type Query struct {
	Client *Client
	// Host is canonical.
	Host string
	// Page is zero unless the request is inspected.
	Page Page
	// Peer is asked, from any goroutine, whether the client is still there.
	Peer interface{ Left() bool }
	// Received is when the client began to wait.
	Received time.Time
	// Affinity is nil for most requests, and for all that have a session or that a client has pinned.
	Affinity *Affinity
	// Barred has the namespaces whose exits must not be used. Undelayed says that no Crawl-delay applies.
	Barred    []string
	Undelayed bool
}

// Page is an inspected request.
type Page struct {
	// Address, ServerName and Authority say which server it is for.
	Address, ServerName, Authority string
	Path                           string
	// Use, OwnExit and Login are as in blocks.Request.
	Use     ownership.Refetch
	OwnExit bool
	Login   uint64
	// IsPost says that the request may begin a login.
	IsPost bool
	// HasBody says that the URL does not tell the request from others. JustWorked is as in ownership.Traits, for a request without a body.
	HasBody, JustWorked bool
	// BestEffort says that a page of another site waits for the request. It is not held for a pause, a learned rate or a new exit, and it
	// changes neither its tier nor the exit of its session.
	BestEffort bool
	// Decoration says that it is an image or the like, which a page does not need. It has an early Deadline, and a pause does not move it up a tier.
	Decoration bool
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

func (p *Page) staysInTier() bool { return p.BestEffort || p.Decoration }

// Need says what the next try of a request needs.
type Need struct {
	Wait Wait
	// TunnelTest asks for another proxy than that of the session, to see whether the site is up. If that try opens its tunnel, the session moves there.
	TunnelTest bool
	// Responded says that the site has responded to an earlier try.
	Responded bool
	// Extra has the tiers that get one try although a lower one has found the URL forbidden.
	Extra policy.Tiers
}

// Wait says whether a request waits for an exit. Each value allows more than those before it.
type Wait uint8

// The ways to wait.
const (
	// NoWait takes only an exit that is free.
	NoWait Wait = iota
	// WaitIfUntried waits if some proxy has not failed the request.
	WaitIfUntried
	WaitForAny
)
