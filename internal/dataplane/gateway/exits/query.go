package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// MaxWait bounds Client.Wait.
const MaxWait = inventory.MaxWait

// Client identifies the sender of a request, and has the options that its proxy user name asks for.
type Client = inventory.Client

// Query describes the client's request for which a Search finds exits.
type Query struct {
	Client *Client
	// Host is the name of the target host, in canonical form.
	Host string
	// Page describes the request if the gateway inspects it. It is zero for a request that is only
	// relayed, such as a tunnel.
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
	// Proven, unless it is zero, is an exit that has just served the client. The request cannot be
	// repeated, and so prefers that exit to one that may be rejected.
	Proven Ref
	// AvoidsLimited says that the request prefers any exit to those that the site may limit.
	AvoidsLimited bool
	// Barred has the namespaces whose exits must not be used.
	Barred []string
	// Undelayed says that no Crawl-delay of a robots.txt applies to the request.
	Undelayed bool
	// Repeatable says that the request is a client's own, and can always be sent again.
	Repeatable bool
	// PerRequest says whether the request may use a proxy with a price per request.
	PerRequest PerRequestUse
}

// Page describes a request that the gateway inspects, which means that it reads the request and
// learns from the response.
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
	// OwnExit says that the gateway may fetch the page again as a control request only through the
	// exit that has fetched it for the client.
	OwnExit bool
	// Login is a hash of the request's cookies and credentials, which is equal for the requests of
	// one user of the site (ownership.Traits.Login). It is 0 if the request identifies no user.
	Login uint64
	// Key is a hash of the request's credentials, without its cookies (ownership.Traits.Key).
	Key uint64
	// Range tells apart the requests for the parts of one file (ownership.Traits.Range).
	Range uint64
	Link  ownership.Link
	// HasCookies says that the request has a Cookie field.
	HasCookies bool
	// IsPost says that the request is a POST, and so may be a client logging in to the site.
	IsPost bool
	IsHead bool
	// HasBody says that the request has a body, so that its URL alone does not distinguish it from
	// other requests.
	HasBody bool
	// JustWorked says that the principal has got a response with a status below 400 for the URL within
	// the last minute (ownership.Traits.JustWorked). It is set only for a request without a body.
	JustWorked bool
	// BestEffort says that the request is for a third-party resource, which a page of another site
	// waits for. The request does not wait for a pause, a learned rate or a new exit, and it
	// changes neither its tier nor the exit of its session.
	BestEffort bool
	// Decoration says that the request is for an image or the like, which a page does not need. It
	// has an early Deadline, and a pause does not move it up a tier.
	Decoration bool
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

func (p *Page) staysInTier() bool { return p.BestEffort || p.Decoration }

// request is a Query with its history, and with the values that are derived from it.
type request struct {
	Query
	history
	// classes says which section of the site the request is for, and whose request it is, because a
	// site can limit each of these separately (package scopes). It is zero unless the gateway
	// inspects the request.
	classes scopes.Classes
	// crawled is the record of the host. It is nil unless the request is a part of a crawl.
	crawled *breadth.Host
	// isFirstURL says that this is the first URL that the crawl has requested from the host.
	isFirstURL bool
	// isHypothetical says that the request is never sent. It only stands in for a typical request
	// of a crawl, to find out which exits such a request could use.
	isHypothetical bool
	// id distinguishes the request from others with the same URL. See blocks.Request.ID.
	id uint64
	// moved is why the session last changed its exit during this request.
	moved gatewayapi.MoveCause
}

// isControl reports whether this is a control request of a Check.
func (r *request) isControl() bool { return r.Peer == controlPeer }

// keepsExit reports whether the site should see all tries of the request from one address.
func (r *request) keepsExit() bool { return r.Client.Session != "" || r.Affinity != nil }

func (r *request) isRobots() bool { return blocks.IsRobots(r.Page.Path) }

func (r *request) inClass(e inventory.Exit, sent time.Time) scopes.Request {
	return scopes.Request{Classes: r.classes, Exit: e.ID(), Sent: sent, HasLogin: r.Page.Login != 0}
}
