package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/scopes"
)

// MaxWait bounds Client.Wait.
const MaxWait = inventory.MaxWait

// Client is who makes a request, and what its user name asks for.
type Client = inventory.Client

// Query says what a Search is for.
type Query struct {
	Client *Client
	// Host is the name of the target host, in canonical form.
	Host string
	// Page is zero unless the request is inspected.
	Page Page
	// Peer is asked, from any goroutine, whether the client is still there.
	Peer interface{ Left() bool }
	// Received is when the client began to wait.
	Received time.Time
	// Affinity is nil for most requests, and for all that have a session or that a client has
	// pinned to one proxy.
	Affinity *Affinity
	// LastExit is the exit to which the request goes back if Need.Returns is set.
	LastExit Ref
	// Barred has the namespaces whose exits must not be used.
	Barred []string
	// Undelayed says that no Crawl-delay of a robots.txt applies to the request.
	Undelayed bool
	// PerRequest says whether the request may use a proxy with a price per request.
	PerRequest PerRequestUse
}

// Page is an inspected request.
type Page struct {
	// Address is the host and port of the server.
	Address string
	// ServerName is the TLS server name.
	ServerName string
	// Authority is the host that the HTTP request names.
	Authority string
	Path      string
	// Use says whether the page may be fetched again as a control request.
	Use ownership.Refetch
	// OwnExit says that the page may be a control request only for the exit that has fetched it.
	OwnExit bool
	// Login identifies the request's login, as in ownership.Traits. It is 0 if there is none.
	Login uint64
	// Key is as in ownership.Traits.
	Key uint64
	// HasCookies says that the request has a Cookie field.
	HasCookies bool
	// IsPost says that the request may begin a login.
	IsPost bool
	IsHead bool
	// HasBody says that the request has a body, so that its URL alone does not distinguish it from
	// other requests.
	HasBody bool
	// JustWorked says that the URL has just worked, as in ownership.Traits. It is only for a
	// request without a body.
	JustWorked bool
	// BestEffort says that a page of another site waits for the request. The request does not wait for a
	// pause, a learned rate or a new exit, and it changes neither its tier nor the exit of its session.
	BestEffort bool
	// Decoration says that the request is for an image or the like, which a page does not need. It
	// has an early Deadline, and a pause does not move it up a tier.
	Decoration bool
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

func (p *Page) staysInTier() bool { return p.BestEffort || p.Decoration }

// request is a Query together with the values that are derived from it. None of these values
// affects the choice of a later try.
type request struct {
	Query
	// classes has the request's path class and owner (package scopes). It is zero unless the
	// request is inspected.
	classes scopes.Classes
	// crawled is the record of the host. It is nil unless the request is a part of a crawl.
	crawled *breadth.Host
	// isFirstURL says that this is the first URL that the crawl has requested from the host.
	isFirstURL bool
	// isHypothetical says that the request only represents the typical requests of a crawl, and is
	// never sent.
	isHypothetical bool
	// id distinguishes the request from others with the same URL. See blocks.Request.ID.
	id uint64
	// moved is the cause of the last move that the session has made for the request.
	moved gatewayapi.MoveCause
}

// isControl reports whether a Check has made the request.
func (r *request) isControl() bool { return r.Peer == controlPeer }

// keepsExit reports whether the site should see all tries of the request from one address.
func (r *request) keepsExit() bool { return r.Client.Session != "" || r.Affinity != nil }

func (r *request) isRobots() bool { return blocks.IsRobots(r.Page.Path) }

func (r *request) inClass(e inventory.Exit, sent time.Time) scopes.Request {
	return scopes.Request{Classes: r.classes, Exit: e.ID(), Sent: sent, HasLogin: r.Page.Login != 0}
}
