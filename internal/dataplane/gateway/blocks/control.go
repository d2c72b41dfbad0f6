package blocks

import (
	"strings"
	"time"
)

const (
	// A control is replaced by any newer URL after controlRefresh, and not used after controlLifetime, because signed URLs expire.
	controlRefresh, controlLifetime = 5 * time.Minute, 10 * time.Minute
	maxControlBytes                 = 2 << 10
	// maxControls bounds the controls of one principal for one site.
	maxControls = 1024
	// postsBeforeTest spares the sites that get only a login or a form a request for their front page.
	postsBeforeTest = 4
)

// Audience says who may use a control: one principal, for the exits of one group. A control is sent with the header fields of the blocked
// request, so it must also go to the same server.
type Audience struct {
	Principal, Group          string
	Address, ServerName, Host string
	// exit is set for a control with a query that only this exit may use.
	exit string
}

// Control is a URL for a control request.
type Control struct {
	Path   string
	Source Source
	// Static and Large describe its response, as in site.Summary.
	Static, Large bool
	// Works says that the site has served the FrontPage to this audience, so that its refusal means something.
	Works bool
}

// FrontPageControl is the control of a site without a known page.
var FrontPageControl = Control{Path: "/", Source: FrontPage, Large: true}

// Source says how a Control is known.
type Source uint8

// The sources.
const (
	None Source = iota
	// FrontPage has not been fetched by a client. A site may serve it to an exit that it bans from other pages.
	FrontPage
	// Fetched has worked for a client. Verified also says that the site accepts a random parameter, with which caches pass a request on.
	Fetched
	Verified
	// Stated is a Site's controlPath, which is sent as it is written.
	Stated
)

func hasQuery(path string) bool { return strings.Contains(path, "?") }

// flaws orders controls. A static one cannot clear an exit, and a query may hold something that works only once.
func (c Control) flaws() (n int) {
	if c.Static {
		n += 2
	}
	if hasQuery(c.Path) {
		n++
	}
	return n
}

type controlState struct {
	Control
	// learned is zero while there is no control. seen is when a URL was last offered.
	learned, seen time.Time
	// offers counts the private URLs that were offered since the control was last improved.
	offers uint
	// verified says that a control has worked with a random parameter.
	verified bool
	// frontPage is when that has last worked, and posts counts the requests with a body since.
	frontPage time.Time
	posts     uint
}

// needs reports whether offer would be an improvement.
func (c *controlState) needs(offer Control, now time.Time) bool {
	return now.Sub(c.learned) > controlRefresh || offer.flaws() < c.flaws()
}

// controlBook has the controls of one site, by principal. size estimates the bytes of their texts.
type controlBook struct {
	byPrincipal map[string]map[Audience]*controlState
	size        int
}

func (b *controlBook) open(a Audience, now time.Time) *controlState {
	c := b.byPrincipal[a.Principal][a]
	if c == nil {
		c = b.add(a)
	}
	c.seen = now
	return c
}

func (b *controlBook) add(a Audience) *controlState {
	if b.byPrincipal == nil {
		b.byPrincipal = map[string]map[Audience]*controlState{}
	}
	own := b.byPrincipal[a.Principal]
	if own == nil {
		own = map[Audience]*controlState{}
		b.byPrincipal[a.Principal] = own
	}
	for other := range own {
		if len(own) < maxControls {
			break
		}
		b.remove(other)
	}
	a.Host = strings.Clone(a.Host) // it is a part of the request's head
	own[a] = &controlState{}
	b.size += a.size()
	return own[a]
}

func (b *controlBook) remove(a Audience) {
	own := b.byPrincipal[a.Principal]
	b.size -= a.size() + len(own[a].Path)
	delete(own, a)
	if len(own) == 0 {
		delete(b.byPrincipal, a.Principal)
	}
}

func (a Audience) size() int { return 2*unit + len(a.Address) + len(a.ServerName) + len(a.Host) }

// IsRobots reports whether path is that of robots.txt, which sites treat unlike their pages.
func IsRobots(path string) bool { return strings.HasPrefix(path, "/robots.txt") }

func usableAsControl(a Audience, path string) bool {
	return strings.HasPrefix(path, "/") && !IsRobots(path) && len(path)+len(a.Host) <= maxControlBytes
}

// Learn offers the URL of a GET without cookies and authorization that has got a normal 2xx response through e.
func (s *Site) Learn(a Audience, e Exit, offer Control, now time.Time) {
	if !usableAsControl(a, offer.Path) {
		return
	}
	if best := s.controls.offer(a, offer, now); hasQuery(best.Path) && !e.Disposable {
		a.exit = e.ID
		s.controls.offer(a, offer, now)
	}
}

// offer returns the best control for a.
func (b *controlBook) offer(a Audience, offer Control, now time.Time) *controlState {
	c := b.open(a, now)
	if !c.needs(offer, now) && offer.flaws() > c.flaws() {
		return c
	}
	if c.needs(offer, now) {
		c.offers = 0
	}
	b.size += len(offer.Path) - len(c.Path)
	if offer.Path != c.Path {
		c.Path = strings.Clone(offer.Path)
	}
	c.Static = offer.Static
	c.Large = offer.Large
	c.learned = now
	return c
}

// WantsTest is Learn for a GET that had cookies or authorization. It reports whether the URL should be fetched once without them, and
// passed to Learn if that works. It asks for that ever more rarely while no URL passes.
func (s *Site) WantsTest(a Audience, offer Control, now time.Time) bool {
	if !usableAsControl(a, offer.Path) {
		return false
	}
	c := s.controls.open(a, now)
	if !c.needs(offer, now) {
		return false
	}
	c.offers++
	return c.offers&(c.offers-1) == 0
}

// WantsFrontPage follows a request with a body that has worked. It reports whether the front page should be fetched, and passed to
// FrontPageWorks if it does. Once the site has banned every exit, it is too late to learn that.
func (s *Site) WantsFrontPage(a Audience, now time.Time) bool {
	c := s.controls.open(a, now)
	if now.Sub(c.learned) < controlRefresh || now.Sub(c.frontPage) < controlRefresh {
		return false
	}
	c.posts++
	return c.posts >= postsBeforeTest && c.posts&(c.posts-1) == 0
}

// FrontPageWorks notes that the site has served it with a random parameter.
func (s *Site) FrontPageWorks(a Audience, now time.Time) {
	c := s.controls.open(a, now)
	c.frontPage = now
	c.posts = 0
}

// Control returns the control for a and e. A URL with a query may be signed for the address that has fetched it, so no other exit gets it
// unless that costs nothing to replace.
func (s *Site) Control(a Audience, e Exit, now time.Time) Control {
	own := s.controls.byPrincipal[a.Principal]
	common := own[a]
	c := common
	if c != nil && hasQuery(c.Path) && !e.Disposable {
		a.exit = e.ID
		c = own[a]
	}
	if c == nil || now.Sub(c.learned) > controlLifetime {
		front := FrontPageControl
		front.Works = common != nil && now.Sub(common.frontPage) <= controlLifetime
		return front
	}
	control := c.Control
	control.Source = Fetched
	if common.verified && !hasQuery(c.Path) {
		control.Source = Verified
	}
	return control
}

// Verify notes that a control for a has worked with a random parameter.
func (s *Site) Verify(a Audience) {
	if c := s.controls.byPrincipal[a.Principal][a]; c != nil {
		c.verified = true
	}
}
