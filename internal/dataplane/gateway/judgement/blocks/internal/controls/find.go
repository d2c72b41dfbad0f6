package controls

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Find returns the URL that a control request fetches to test the exit e. It is zero if the Site allows
// none, and the front page if no other page is known. A URL with a query may be signed for the address
// that has fetched it, so another exit gets that URL only if the exit costs nothing to replace.
func (b *Book) Find(origin Origin, e model.Exit, now time.Time) Control {
	switch {
	case origin.NoControls:
		return Control{}
	case origin.ControlPath != "":
		return Control{Path: origin.ControlPath, Source: model.Stated}
	}

	a := origin.Audience
	common := cmp.Or(b.byAudience.Get(a), &entry{})
	c := b.usable(a, now)
	if c == nil || c.HasQuery() && !e.Rotating {
		a.exit = e.ID
		c = b.usable(a, now)
	}
	if c == nil || b.mayBeCursor(c.Control) {
		front := FrontPage()
		front.Works = now.Sub(common.frontPage) <= lifetime
		if all := b.byAudience.Get(origin.ofAllGroups()); all != nil && !front.Works {
			front.UsualRefusal = all.usualRefusal
		}
		return front
	}

	control := c.Control
	control.Source = model.Fetched
	control.OwnExit = a.exit != ""
	if common.verified && !c.HasQuery() {
		control.Source = model.Verified
	}
	return control
}

// mayBeCursor reports whether c may hold a cursor (a pagination token that works once), because it
// has a query and is the only URL so far. Its client may poll that URL, and has had no chance yet
// to show so by repeating it.
func (b *Book) mayBeCursor(c Control) bool { return !b.varied && c.HasQuery() }

// FindForSign is like Find, for an exit that was rejected in that way. If a page has lacked a text
// which the Site expects, the control request must fetch a page that has had the text, because the
// user may be wrong to expect it.
func (b *Book) FindForSign(sign site.Sign, origin Origin, e model.Exit, now time.Time) Control {
	if sign.Lacks == 0 {
		return b.Find(origin, e, now)
	}

	control := b.Find(Origin{Audience: origin.withTexts(sign.Lacks), NoControls: origin.NoControls}, e, now)
	switch {
	case control.Source <= model.FrontPage:
		return Control{}
	case origin.ControlPath == control.Path:
		control.Source = model.Stated
	case origin.ControlPath != "":
		return Control{}
	}
	control.Had = sign.Lacks
	return control
}

// Rejection is a client's rejected try that needs a control request, to show whether its exit has
// caused the rejection.
type Rejection struct {
	Sign   site.Sign
	Origin Origin
	Exit   model.Exit
	// InSection says that the request belongs to a section of the site that is known to have its
	// own rate limit.
	InSection bool
}

// FindForRejection is FindForSign, but prefers a page of the request's class. A limit may cover only
// that class, so that a page of another class would work and blame the URL.
func (b *Book) FindForRejection(r Rejection, now time.Time) Control {
	narrow := r.Origin
	narrow.Audience = r.Origin.inClass()
	control := b.Find(narrow, r.Exit, now)

	// A URL with a query may work only once, and would then be refused too.
	mayBeUsedUp := control.HasQuery() && r.Sign.Outcome == site.Refused && !r.InSection
	isGoodPage := control.Source > model.FrontPage && !control.Static && !mayBeUsedUp
	if isGoodPage && model.MayBeRateLimit(r.Sign) && r.Sign.Lacks == 0 {
		return control
	}
	return b.FindForSign(r.Sign, r.Origin, r.Exit, now)
}

// LastChoice returns a page of the crawl whose link may work only once. A control request fetches
// it after the front page has not explained several rejections of e. It is zero if there is none.
func (b *Book) LastChoice(origin Origin, e model.Exit, now time.Time) Control {
	c := b.usable(origin.lastChoiceOf(e), now)
	if c == nil || c.Static {
		return Control{}
	}

	works := b.open(origin.Audience, now).repeatsLinks
	return Control{Path: c.Path, Source: model.LastChoice, Large: c.Large, OwnExit: true, Works: works}
}
