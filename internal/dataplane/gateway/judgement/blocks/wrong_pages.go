package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// This file is about exits that get a wrong page with the status of a good one. Only some requests can
// tell that page from a real one, so the others must neither clear such an exit nor use it.

// ownRests has, by principal, the rest of an exit that has got a doubted page (site.Doubt) where
// another exit has got the real one. The doubt rests on the principal's own pages, so it binds nobody else.
type ownRests struct{ byPrincipal map[string]ownRest }

type ownRest struct {
	rest
	// renewed is when the exit last got a doubted page.
	renewed time.Time
}

// RestFor makes the principal use the exit e only if no other exit of its tier is available.
func (s *Site) RestFor(principal string, e Exit, now time.Time) {
	o := s.observation(now)
	x := o.exit(e)
	if x.ownRests == nil {
		x.ownRests = &ownRests{byPrincipal: map[string]ownRest{}}
	}

	earlier := x.ownRests.byPrincipal[principal]
	x.ownRests.byPrincipal[principal] = ownRest{rest: earlier.next(now), renewed: now}
}

// end takes a page through the exit that was requested at the time sent. r can be nil.
func (r *ownRests) end(principal string, sent time.Time) {
	if r != nil && sent.After(r.byPrincipal[principal].renewed) {
		delete(r.byPrincipal, principal)
	}
}

// lacks identifies the expected texts whose absence is held against x. It is 0 if there are none.
func (x *exit) lacks() site.TextsID { return x.rejectionRun.sign.Lacks }

// ForgetEditedTexts lets any page clear the exit with that ID, if it has lacked texts which governing
// no longer expects.
func (s *Site) ForgetEditedTexts(id string, governing site.Site) {
	if x := s.exits[id]; x != nil && x.lacks() != 0 && !governing.Expects(x.lacks()) {
		x.rejectionRun.sign.Lacks = 0
	}
}

// WrongPages says for which requests an exit may get a wrong page. The zero value is for an exit
// without such a suspicion.
type WrongPages struct {
	site *Site
	exit *exit
}

func (s *Site) wrongPagesOf(x *exit) WrongPages {
	if x.lacks() == 0 && x.ownRests == nil {
		return WrongPages{}
	}
	return WrongPages{s, x}
}

// Lacks identifies the expected texts that the exit has lacked, or is 0. namespace is that of their Site.
func (w WrongPages) Lacks() (_ site.TextsID, namespace string) {
	if w.exit == nil {
		return 0, ""
	}
	return w.exit.lacks(), w.site.key.Namespace
}

// RestsFor is like Availability.Rests and Availability.HasRested, for one principal.
func (w WrongPages) RestsFor(principal string, now time.Time) (rests, hasRested bool) {
	if w.exit == nil || w.exit.ownRests == nil {
		return false, false
	}
	own := w.exit.ownRests.byPrincipal[principal]
	return own.ends.After(now), now.Sub(own.renewed) >= restIfNeeded
}
