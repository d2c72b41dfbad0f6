package controls

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

const (
	// unfitBeforeCheck is how many served pages must be unfit for control requests before the front page
	// is fetched, to see whether it is fit. It spares the sites that get only a login or a form.
	unfitBeforeCheck = 4
	// pagesPerClassCheck is how many pages must be served for each request that checks whether a
	// page could be the control URL of its class. A site can have thousands of classes.
	pagesPerClassCheck = 100
	// maxClassDebt is the highest Book.classDebt at which a page may still be fetched for its
	// class. It lets the first few classes of URLs have their pages fetched at once, to see whether
	// those could be control URLs.
	maxClassDebt = 5 * pagesPerClassCheck
)

// Page is a page that a client has fetched.
type Page struct {
	// Control describes the page. With OwnExit, it belongs to a session or a login.
	Control
	Origin Origin
	Exit   model.Exit
	// Use says whether and how the page may be fetched again.
	Use ownership.Refetch
	// BestEffort says that the page must cause no control request.
	BestEffort bool
}

// Precaution is a control request that shows whether its URL could be used to test an exit later.
type Precaution struct {
	Origin Origin
	// Control is the front page, or a private page that is now fetched without its login.
	Control Control
}

// Offer takes a page that was served. It can ask for a precaution, a request that shows whether a
// URL could test an exit later. If that is for a private page and the page works without its login,
// the caller passes it to Learn.
func (b *Book) Offer(p Page, now time.Time) (_ Precaution, isNeeded bool) {
	b.offered++
	b.noteServed(p.Path)

	page := Control{Path: p.Path, Source: model.Fetched, Static: p.Static, Large: p.Large, Had: p.Had}
	origin := p.Origin
	if p.OwnExit {
		origin.exit = p.Exit.ID
	}
	switch {
	case p.Use == ownership.AsLastChoice && origin.allows(p.Path):
		b.keepBest(origin.lastChoiceOf(p.Exit), page, now)
	case p.Use == ownership.AsSent:
		b.Learn(origin, p.Exit, page, now)
	}

	// A session's images cause no request for the front page, because they arrive while its browser
	// uses all the connections that a site expects.
	needsFrontPage := !p.Use.IsRoutine() || p.OwnExit && !p.Static
	// A Site with a controlPath allows no other page, so fetching a page as a precaution can only
	// show which texts it has.
	mayCheckPage := origin.ControlPath == "" || origin.ControlPath == p.Path && p.Had != 0
	switch {
	case p.BestEffort:
	case needsFrontPage && origin.ControlPath == "" && b.wantsFrontPage(p.Origin.Audience, now):
		// Requests that look for a control URL are rationed. The front page comes first, because it
		// serves every exit.
		return Precaution{Origin: p.Origin, Control: FrontPage()}, true
	case p.Use == ownership.WithoutLogin && mayCheckPage && b.wantsPage(&origin, page, now):
		return Precaution{Origin: origin, Control: page}, true
	}
	return Precaution{}, false
}

// MissedFrontPage says that the request to see whether the front page works was not sent. The next
// page asks again.
func (b *Book) MissedFrontPage(a Audience, now time.Time) { b.open(a, now).frontPageIsDue = true }

// HasOnlyUnfitPages reports whether the site serves pages, of which none can be fetched again to
// test an exit.
func (b *Book) HasOnlyUnfitPages() bool { return b.offered >= unfitBeforeCheck }

// wantsPage reports whether the whole host, or else the page's class, needs that page to be fetched
// once more, to see whether it could be a control URL.
func (b *Book) wantsPage(origin *Origin, page Control, now time.Time) bool {
	b.classDebt = max(b.classDebt-1, 0)
	if b.wantsCheck(origin.withTexts(page.Had), page, now) {
		return true
	}

	mayCheckClass := origin.Class != (scopes.Class{}) && b.classDebt <= maxClassDebt
	if !mayCheckClass || !b.wantsCheck(origin.inClass(), page, now) {
		return false
	}
	b.classDebt += pagesPerClassCheck
	return true
}

// wantsCheck reports whether a page with cookies or credentials should be fetched once without them, to
// see whether it could be a control URL. It asks for that ever more rarely while no page passes.
func (b *Book) wantsCheck(a Audience, page Control, now time.Time) bool {
	if !a.allows(page.Path) {
		return false
	}
	c := b.open(a, now)
	if !b.needs(a, c, page, now) {
		return false
	}

	c.offers++
	return isPowerOfTwo(c.offers)
}

// wantsFrontPage reports whether the gateway should fetch the front page now, to learn whether it
// can serve as a control URL. It is called when a client was served a page that the gateway cannot
// fetch again through every exit. The front page must be tried in advance, because that is
// impossible once the site has banned every exit.
func (b *Book) wantsFrontPage(a Audience, now time.Time) bool {
	if all := b.byAudience.Get(a.ofAllGroups()); all != nil {
		all.seen = now // The usual refusal must outlast the growing intervals between these requests.
	}

	c := b.open(a, now)
	hasControl := now.Sub(c.learned) < refreshAfter && b.usable(a, now) != nil
	if hasControl || now.Sub(c.frontPage) < refreshAfter {
		return false
	}
	if c.frontPageIsDue {
		c.frontPageIsDue = false
		return true
	}

	c.unfit++
	return c.unfit >= unfitBeforeCheck && isPowerOfTwo(c.unfit)
}

func isPowerOfTwo(n uint) bool { return n&(n-1) == 0 }
