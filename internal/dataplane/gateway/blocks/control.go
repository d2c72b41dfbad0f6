package blocks

import (
	"cmp"
	"hash/maphash"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/scopes"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// A control is replaced by any newer URL after controlRefresh, and not used after controlLifetime, because signed URLs expire.
	controlRefresh, controlLifetime = 5 * time.Minute, 10 * time.Minute
	maxControlBytes                 = 2 << 10
	// maxBookBytes bounds the controls of one principal for one site.
	maxBookBytes = 1 << 20
	// unfitBeforeCheck is after how many pages that cannot be a control the front page is fetched. It spares the sites that get only a
	// login or a form.
	unfitBeforeCheck = 4
	// After the first few, a class gets a check for every pagesPerClassCheck pages.
	pagesPerClassCheck, maxClassDebt = 100, 500
)

// Audience says who may use a control: one principal, for the exits of one group. A control is sent with the header fields of the blocked
// request, so it must also go to the same server.
type Audience struct {
	Principal, Group          string
	Address, ServerName, Host string
	// exit is set for a control that only this exit may use, because it has a query or belongs to a session or a login.
	exit string
	// class is set for a control that belongs to it.
	class scopes.Class
	// texts is set for a control that has had them.
	texts site.TextsID
	// lastChoice is set for a control with the source LastChoice.
	lastChoice bool
}

// Origin is what a control request takes from the request that causes it.
type Origin struct {
	Site Key
	Audience
	// ControlPath is that of the Site, if it has one. NoControls says that the Site allows only one try.
	ControlPath string
	NoControls  bool
	// NoLearning says that the Site has turned learning off.
	NoLearning bool
	// Class is that of the request if its host has several, and otherwise zero.
	Class scopes.Class
}

// Control is a URL for a control request.
type Control struct {
	Path   string
	Source model.Source
	// Static and Large describe its response, as in site.Summary.
	Static, Large bool
	// Works says that the site has served the FrontPage or a LastChoice to this audience, so that its refusal means something.
	Works bool
	// Had is set if the page has had those texts, so that their absence is a rejection.
	Had site.TextsID
	// OwnExit says that no other exit may fetch it.
	OwnExit bool
}

// frontPage is the control of a site without a known page.
var frontPage = Control{Path: "/", Source: model.FrontPage, Large: true}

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
	// repeatsLinks says that a LastChoice has worked.
	repeatsLinks bool
	// frontPage is when that has last worked, and unfit counts the pages since that cannot be a control for every exit.
	frontPage time.Time
	unfit     uint
	// frontPageIsDue says that its last check was not sent.
	frontPageIsDue bool
}

// controlBook has the controls of one site. Their sizes estimate their bytes.
type controlBook struct {
	byAudience fair.LRU[Audience, *controlState]
	// mayRefetch is as in NewTable.
	mayRefetch func(principal, address, path string) bool
	// classDebt is the number of pages that would pay for the checks of classes so far.
	classDebt int
	// offered counts the pages that were served since one last became a control.
	offered int
	// firstPath is the hash of the first URL that was served, and varied says that another one has followed.
	firstPath uint64
	varied    bool
}

var pathSeed = maphash.MakeSeed()

// noteServed keeps track of whether the crawl has more than one URL.
func (b *controlBook) noteServed(path string) {
	if b.varied || IsRobots(path) {
		return
	}
	hash := maphash.String(pathSeed, path)
	b.firstPath = cmp.Or(b.firstPath, hash)
	b.varied = hash != b.firstPath
}

// mayBeCursor reports whether path has a query and is the only URL so far. Its client has then had no chance yet to repeat it.
func (b *controlBook) mayBeCursor(path string) bool { return !b.varied && hasQuery(path) }

// needs reports whether offer should replace c, which is the control of a.
func (b *controlBook) needs(a Audience, c *controlState, offer Control, now time.Time) bool {
	return now.Sub(c.learned) > controlRefresh || offer.flaws() < c.flaws() || !b.mayRefetch(a.Principal, a.Address, c.Path)
}

// usable returns the control of a, or nil if it has none that may be sent now.
func (b *controlBook) usable(a Audience, now time.Time) *controlState {
	c := b.byAudience.Get(a)
	if c == nil || now.Sub(c.learned) > controlLifetime || !b.mayRefetch(a.Principal, a.Address, c.Path) {
		return nil
	}
	return c
}

// hasOnlyUnfitPages reports whether the site serves pages, of which none can be a control.
func (b *controlBook) hasOnlyUnfitPages() bool { return b.offered >= unfitBeforeCheck }

func (b *controlBook) open(a Audience, now time.Time) *controlState {
	c := b.byAudience.Get(a)
	if c == nil {
		c = &controlState{}
		a.Host = strings.Clone(a.Host) // it is a part of the request's head
	}
	c.seen = now
	b.byAudience.Put(a.Principal, a, c, 2*unit+len(a.Address)+len(a.ServerName)+len(a.Host)+len(c.Path))
	b.byAudience.Trim(a.Principal, maxBookBytes)
	return c
}

// IsRobots reports whether path is that of robots.txt, which sites treat unlike their pages.
func IsRobots(path string) bool { return strings.HasPrefix(path, "/robots.txt") }

func usableAsControl(a Audience, path string) bool {
	return strings.HasPrefix(path, "/") && !IsRobots(path) && len(path)+len(a.Host) <= maxControlBytes
}

// offer takes a page that was served. It returns nil, or a check that shows whether a page could be a control later.
func (b *controlBook) offer(e *Served, now time.Time) *Check {
	if e.Grade != site.Served || e.Origin.NoControls {
		return nil
	}
	b.offered++
	b.noteServed(e.Path)
	page, origin := Control{Path: e.Path, Source: Fetched, Static: e.Static, Large: e.Large, Had: e.Has}, e.Origin
	if e.OwnExit {
		origin.exit = e.Exit.ID
	}
	switch {
	case e.Use == ownership.AsLastChoice && usableAsControl(origin.Audience, e.Path):
		b.keepBest(origin.lastChoiceOf(e.Exit), page, now)
	case e.Use == ownership.AsSent:
		b.learnPage(&origin, e.Exit, page, now)
	}
	// A session's images arrive while its browser uses all the connections that a site expects, so they cause no check.
	needsFrontPage := e.LacksControl() || e.OwnExit && !e.Static
	// A Site with a controlPath allows no other page, so a check could only show which texts that one has.
	mayCheckPage := origin.ControlPath == "" || origin.ControlPath == e.Path && e.Has != 0
	switch {
	case e.BestEffort:
	case needsFrontPage && origin.ControlPath == "" && b.wantsFrontPage(e.Origin.Audience, now):
		// Checks are rationed. This one comes first, because it serves every exit.
		return newCheck(isFrontPageUsable, e.Exit, e.Origin, frontPage)
	case e.Use == ownership.WithoutLogin && mayCheckPage && b.wantsPage(&origin, page, now):
		return newCheck(isPageUsable, e.Exit, origin, page)
	}
	return nil
}

// worked notes that the control of q has got a normal response.
func (b *controlBook) worked(q *Check, now time.Time) {
	switch {
	case q.Control.Source == Fetched && q.step.Random:
		b.open(q.Origin.Audience, now).verified = true
	case q.Control.Source == model.LastChoice:
		b.open(q.Origin.Audience, now).repeatsLinks = true
	case q.Control.Source == model.FrontPage:
		c := b.open(q.Origin.Audience, now)
		c.frontPage = now
		c.unfit = 0
	}
}

// inClass returns the audience of the controls that belong to the request's class.
func (o *Origin) inClass() Audience {
	a := o.Audience
	a.class = o.Class
	return a
}

// lastChoiceOf returns the audience of the last choice of an exit.
func (o *Origin) lastChoiceOf(e Exit) Audience {
	a := o.Audience
	a.exit = e.ID
	a.lastChoice = true
	return a
}

// learnPage is learn for the whole host, and for the class of the page.
func (b *controlBook) learnPage(origin *Origin, e Exit, offer Control, now time.Time) {
	b.learn(origin.Audience, e, offer, now)
	b.learnTexts(origin, e, offer, now)
	if origin.Class != (scopes.Class{}) {
		b.learn(origin.inClass(), e, offer, now)
	}
}

// learn takes the URL of a GET without cookies and credentials that has got a normal 2xx response through e.
func (b *controlBook) learn(a Audience, e Exit, offer Control, now time.Time) {
	if !usableAsControl(a, offer.Path) {
		return
	}
	b.offered = 0
	if best := b.keepBest(a, offer, now); hasQuery(best.Path) && !e.Rotating {
		a.exit = e.ID
		b.keepBest(a, offer, now)
	}
}

// keepBest returns the best control for a.
func (b *controlBook) keepBest(a Audience, offer Control, now time.Time) *controlState {
	c := b.open(a, now)
	if b.needs(a, c, offer, now) {
		c.offers = 0
	} else if offer.flaws() > c.flaws() {
		return c
	}
	if offer.Path != c.Path {
		c.Path = strings.Clone(offer.Path)
	}
	c.Static = offer.Static
	c.Large = offer.Large
	c.learned = now
	return b.open(a, now) // the size has changed
}

// wantsPage is wantsCheck for the whole host, or else for the class of the page. A site can have many classes, so their checks are rationed.
func (b *controlBook) wantsPage(origin *Origin, offer Control, now time.Time) bool {
	b.classDebt = max(b.classDebt-1, 0)
	if b.wantsCheck(origin.withTexts(offer.Had), offer, now) {
		return true
	}
	if origin.Class == (scopes.Class{}) || b.classDebt > maxClassDebt || !b.wantsCheck(origin.inClass(), offer, now) {
		return false
	}
	b.classDebt += pagesPerClassCheck
	return true
}

// wantsCheck reports whether the URL of a GET with cookies or credentials should be fetched once without them. It asks for that ever
// more rarely while no URL passes.
func (b *controlBook) wantsCheck(a Audience, offer Control, now time.Time) bool {
	if !usableAsControl(a, offer.Path) {
		return false
	}
	c := b.open(a, now)
	if !b.needs(a, c, offer, now) {
		return false
	}
	c.offers++
	return c.offers&(c.offers-1) == 0
}

// wantsFrontPage follows a page that cannot be a control for every exit, and reports whether the front page should be fetched. Once the
// site has banned every exit, it is too late to learn whether that page works.
func (b *controlBook) wantsFrontPage(a Audience, now time.Time) bool {
	c := b.open(a, now)
	hasControl := now.Sub(c.learned) < controlRefresh && b.usable(a, now) != nil
	if hasControl || now.Sub(c.frontPage) < controlRefresh {
		return false
	}
	if c.frontPageIsDue {
		c.frontPageIsDue = false
		return true
	}
	c.unfit++
	return c.unfit >= unfitBeforeCheck && c.unfit&(c.unfit-1) == 0
}

// find returns the control for a request through e. A URL with a query may be signed for the address that has fetched it, so no other exit
// gets it unless that costs nothing to replace.
func (b *controlBook) find(origin Origin, e Exit, now time.Time) Control {
	switch {
	case origin.NoControls:
		return Control{}
	case origin.ControlPath != "":
		return Control{Path: origin.ControlPath, Source: model.Stated}
	}
	a := origin.Audience
	common := cmp.Or(b.byAudience.Get(a), &controlState{})
	c := b.usable(a, now)
	if c == nil || hasQuery(c.Path) && !e.Rotating {
		a.exit = e.ID
		c = b.usable(a, now)
	}
	if c == nil || b.mayBeCursor(c.Path) {
		front := frontPage
		front.Works = now.Sub(common.frontPage) <= controlLifetime
		return front
	}
	control := c.Control
	control.Source = Fetched
	control.OwnExit = a.exit != ""
	if common.verified && !hasQuery(c.Path) {
		control.Source = model.Verified
	}
	return control
}

// controlFor returns the control for r. A limit may cover only the class of r, so that a page of another class would blame the URL.
func (m moment) controlFor(r *RejectedTry) Control {
	narrow := r.Origin
	narrow.Audience = r.Origin.inClass()
	control := m.site.controls.find(narrow, r.Exit, m.now)
	// A URL with a query may work only once, and would then be refused too.
	mayBeUsedUp := hasQuery(control.Path) && r.Sign.Outcome == site.Refused && m.site.Scope.Section == ""
	if control.Source > model.FrontPage && !control.Static && !mayBeUsedUp && MayBeLimit(r.Sign) && r.Sign.Lacks == 0 {
		return control
	}
	return m.site.controls.findFor(r.Sign, r.Origin, r.Exit, m.now)
}

// lastChoiceFor returns the control that follows the front page after several rejections of an exit. It is zero if there is none.
func (b *controlBook) lastChoiceFor(origin *Origin, e Exit, now time.Time) Control {
	c := b.usable(origin.lastChoiceOf(e), now)
	if c == nil || c.Static {
		return Control{}
	}
	return Control{Path: c.Path, Source: model.LastChoice, Large: c.Large, OwnExit: true, Works: b.open(origin.Audience, now).repeatsLinks}
}

func (b *controlBook) sweep(now time.Time) {
	for a, c := range b.byAudience.All() {
		if now.Sub(c.seen) > controlLifetime {
			b.byAudience.Delete(a)
		}
	}
}
