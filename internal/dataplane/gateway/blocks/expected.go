package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
)

// withTexts returns the audience of the controls that have had those texts of the Site.
func (o *Origin) withTexts(id site.TextsID) Audience {
	a := o.Audience
	a.texts = id
	return a
}

// learnTexts notes that a page has had its expected texts. A Site with a controlPath allows no other control.
func (b *controlBook) learnTexts(origin *Origin, e Exit, offer Control, now time.Time) {
	isAllowed := origin.ControlPath == "" || origin.ControlPath == offer.Path
	if offer.Had != 0 && isAllowed {
		b.learn(origin.withTexts(offer.Had), e, offer, now)
	}
}

// findFor is find for an exit that has got sign. The user may be wrong about a text, so only a page that has had it can show its loss.
func (b *controlBook) findFor(sign site.Sign, origin Origin, e Exit, now time.Time) Control {
	if sign.Lacks == 0 {
		return b.find(origin, e, now)
	}
	control := b.find(Origin{Audience: origin.withTexts(sign.Lacks), NoControls: origin.NoControls}, e, now)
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
