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
	// LastExit is the exit for Need.Returns.
	LastExit Ref
	// Barred has the namespaces whose exits must not be used. Undelayed says that no Crawl-delay
	// applies.
	Barred    []string
	Undelayed bool
	// PerRequest says whether the request may use a proxy with a price per request.
	PerRequest PerRequestUse
}

// Page is an inspected request.
type Page struct {
	// Address, ServerName and Authority say which server the request is for.
	Address    string
	ServerName string
	Authority  string
	Path       string
	// Use, OwnExit and Login are as in blocks.Request.
	Use     ownership.Refetch
	OwnExit bool
	Login   uint64
	// Key is as in ownership.Traits.
	Key uint64
	// HasCookies says that the request has a Cookie field.
	HasCookies bool
	// IsPost says that the request may begin a login.
	IsPost bool
	IsHead bool
	// HasBody says that the URL does not tell the request from others. JustWorked is as in
	// ownership.Traits, for a request without a body.
	HasBody    bool
	JustWorked bool
	// BestEffort says that a page of another site waits for the request. It is not held for a pause, a
	// learned rate or a new exit, and it changes neither its tier nor the exit of its session.
	BestEffort bool
	// Decoration says that the request is for an image or the like, which a page does not need. It
	// has an early Deadline, and a pause does not move it up a tier.
	Decoration bool
	// Deadline is when the request stops waiting for exits.
	Deadline time.Time
}

func (p *Page) staysInTier() bool { return p.BestEffort || p.Decoration }

// request is a Query, with what follows from it. None of that bears on the choice of a later try.
type request struct {
	Query
	// classes is zero unless the request is inspected.
	classes scopes.Classes
	// crawled is the record of the host. It is nil unless the request is a part of a crawl.
	crawled *breadth.Host
	// isFirstURL says that the host has had no other URL.
	isFirstURL bool
	// isHypothetical says that the request only stands for those of a crawl, and is never sent.
	isHypothetical bool
	// id is blocks.Request.ID.
	id uint64
	// moved is the cause of the last move that the session has made for the request.
	moved gatewayapi.MoveCause
}

// isControl reports whether a Check has made the request.
func (r *request) isControl() bool { return r.Peer == nobody }

// keepsExit reports whether the site should see all tries of the request from one address.
func (r *request) keepsExit() bool { return r.Client.Session != "" || r.Affinity != nil }

func (r *request) isRobots() bool { return blocks.IsRobots(r.Page.Path) }

func (r *request) inClass(e inventory.Exit, sent time.Time) scopes.Request {
	return scopes.Request{Classes: r.classes, Exit: e.ID(), Sent: sent, HasLogin: r.Page.Login != 0}
}
