package cache

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// visitor identifies the sender of a request, as far as the gateway can tell.
type visitor struct {
	session string
	// cookies is the digest of the request's cookies. It is zero for a request without cookies.
	cookies digest
}

func visitorOf(req *pipeline.Request) visitor {
	v := visitor{session: req.From.Session}
	if req.Find("Cookie") != nil {
		v.cookies = variantOf(&req.Head, []string{"Cookie"})
	}
	return v
}

// audience has the visitors who may get a stored response, whether it is fresh or revalidated. A
// script can be personal without saying so, and a validator can track a visitor. The audience
// therefore grows only when the site sends another visitor the same body and validator.
//
// Sessions and cookies count separately. A session gets its own script again after its cookies have
// changed, which does not show that another session would get it. Nor do two sessions with the same
// login show what another login would get.
type audience struct {
	first      visitor
	anySession bool
	anyCookies bool
}

func newAudience(first visitor) audience {
	first.session = strings.Clone(first.session)
	return audience{first: first}
}

// with returns the audience as it is after the site has sent the visitor v the same body and
// validator.
func (a audience) with(v visitor) audience {
	// Each request without a session and cookies may come from a new browser context.
	isAnonymous := v == visitor{}
	a.anySession = a.anySession || v.session != a.first.session || isAnonymous
	a.anyCookies = a.anyCookies || v.cookies != a.first.cookies
	return a
}

func (a audience) has(v visitor) bool { return a.with(v) == a }
