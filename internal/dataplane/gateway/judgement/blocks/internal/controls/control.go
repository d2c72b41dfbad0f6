// Package controls remembers which URLs of a site can serve as control requests. A control is a
// request of the gateway's own, for a URL that is expected to work. It is sent without cookies and
// credentials, and package ownership says which pages may be fetched again at all.
package controls

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// maxControlBytes bounds the host and the path of a control request together.
const maxControlBytes = 2 << 10

// Control is a URL for a control request, which tests an exit by fetching a page that should work.
type Control struct {
	Path   string
	Source model.Source
	// Static says that the response is a file such as an image.
	Static bool
	// Large is as in site.Summary.
	Large bool
	// Works applies only to the front page, and to a link that may work only once. It says that a
	// control request for such a URL has worked for this audience before, so that a refusal of the
	// URL is evidence against the exit.
	Works bool
	// UsualRefusal applies only to the front page. It is how the site refuses that page to an exit that it
	// serves, or zero.
	UsualRefusal site.Outline
	// Had is set if the page has had those expected texts, so that their absence is a rejection.
	Had site.TextsID
	// OwnExit says that only the exit which has fetched the page may fetch it again.
	OwnExit bool
}

// FrontPage returns "/" as the URL for control requests, for a site at which no suitable page is known.
func FrontPage() Control { return Control{Path: "/", Source: model.FrontPage, Large: true} }

// HasQuery reports whether the URL has a query, which may be signed or work only once.
func (c Control) HasQuery() bool { return strings.Contains(c.Path, "?") }

// flaws orders the URLs for control requests, with 0 for the best. A static file cannot show that
// an exit works, and a query may hold something that works only once.
func (c Control) flaws() (n int) {
	if c.Static {
		n += 2
	}
	if c.HasQuery() {
		n++
	}
	return n
}

// IsRobots reports whether path is that of robots.txt, which sites treat unlike their pages.
func IsRobots(path string) bool { return strings.HasPrefix(path, "/robots.txt") }

// Audience says who may use a URL for control requests: one principal, for the exits of one group.
// A control request is sent with the header fields of the rejected request, so it must also go to
// the same server.
type Audience struct {
	Principal  string
	Group      string
	Address    string
	ServerName string
	Host       string

	// exit is set for a control request's URL that only this exit may use, because the URL has a
	// query or belongs to a session or a login.
	exit string
	// class is set for a control request's URL that belongs to this class of URLs.
	class scopes.Class
	// texts is set for a control request's page that has had these expected texts.
	texts site.TextsID
	// lastChoice is set for a control request's URL that may work only once (model.LastChoice).
	lastChoice bool
}

// allows reports whether path can be fetched by a control request at all.
func (a *Audience) allows(path string) bool {
	return strings.HasPrefix(path, "/") && !IsRobots(path) && len(path)+len(a.Host) <= maxControlBytes
}

// ofAllGroups returns the audience of what holds for the same server through any exit.
func (a *Audience) ofAllGroups() Audience {
	return Audience{Principal: a.Principal, Address: a.Address, ServerName: a.ServerName, Host: a.Host}
}

// Origin is what a control request takes from the request that causes it.
type Origin struct {
	Site model.Key
	Audience
	// ControlPath is the Site's controlPath, if it has one.
	ControlPath string
	// NoControls says that the Site allows only one try.
	NoControls bool
	// NoLearning says that the Site has turned learning off.
	NoLearning bool
	// Class is the request's class of URLs if its host has several, and otherwise zero.
	Class scopes.Class
}

// inClass returns the audience of the control URLs that belong to the request's class.
func (o *Origin) inClass() Audience {
	a := o.Audience
	a.class = o.Class
	return a
}

// withTexts returns the audience of the control URLs that have had those expected texts.
func (o *Origin) withTexts(id site.TextsID) Audience {
	a := o.Audience
	a.texts = id
	return a
}

// lastChoiceOf returns the key under which the Book keeps, for the exit e, a control URL that may
// work only once.
func (o *Origin) lastChoiceOf(e model.Exit) Audience {
	a := o.Audience
	a.exit = e.ID
	a.lastChoice = true
	return a
}
