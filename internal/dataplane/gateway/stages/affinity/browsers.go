package affinity

import (
	"hash/maphash"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxBrowserCookies bounds the browser cookies that are remembered for one principal.
const maxBrowserCookies = 4096

// browsers notices the browsers without a session whose cookies go through several exits. It ties
// nothing to an exit, because one tracking cookie would then put a whole crawl on that exit. It is
// safe for concurrent use.
type browsers struct {
	salt     maphash.Seed
	findings *findings

	mu sync.Mutex
	// firstExits has the exit through which each cookie was first seen.
	firstExits fair.LRU[key, exits.Ref]
}

// browsedSite is a site that a principal browses. It is identified by its registered domain,
// because the hosts of one page share the page's cookies.
type browsedSite struct {
	principal string
	domain    string
}

// observe records the cookies of a request without a session and of its response. It notes a
// finding if a browser's cookie has gone through several exits.
func (b *browsers) observe(req *pipeline.Request, resp *message.Head) {
	browser := browserEvidence(req.Request)
	if browser == noBrowser || req.IsThirdParty() {
		return
	}

	site := browsedSite{req.From.Principal, message.RegisteredDomain(req.SiteHost)}
	b.mu.Lock()
	defer b.mu.Unlock()

	hasChangedExit := b.addCookiesLocked(site, req.LastTry.Ref(), &req.Head, "Cookie")
	b.addCookiesLocked(site, req.LastTry.Ref(), resp, "Set-Cookie")

	// A login needs no finding, because it keeps its exit, although its older cookies have gone
	// through other exits.
	if hasChangedExit && browser == surelyBrowser && !req.Affinity.IsLogin() {
		b.findings.note(gatewayapi.NeedsSession, sightingOf(req))
	}
}

// addCookiesLocked remembers the new cookies in the named header field of h. It reports whether one
// of the cookies that were already known was first seen through another exit.
func (b *browsers) addCookiesLocked(
	site browsedSite, exit exits.Ref, h *message.Head, field string,
) (hasChangedExit bool) {
	for name, value := range cookies(h, field) {
		if isInfrastructureCookie(name) {
			continue
		}

		cookie := key(maphash.Comparable(b.salt, [...]string{site.principal, site.domain, name, value}))
		if first := b.firstExits.Get(cookie); first != (exits.Ref{}) {
			hasChangedExit = hasChangedExit || first != exit
			continue
		}
		b.firstExits.Put(site.principal, cookie, exit, 1)
		b.firstExits.Trim(site.principal, maxBrowserCookies)
	}
	return hasChangedExit
}

// evidence says how sure it is that a browser has sent a request.
type evidence uint8

const (
	noBrowser evidence = iota
	// maybeBrowser is for a request for a page whose address was given to the client, as when a
	// user types it. Many scripts copy the header fields of such a request.
	maybeBrowser
	// surelyBrowser is for a request that a browser makes by itself, such as a request for a part
	// of a page.
	surelyBrowser
)

func browserEvidence(req *message.Request) evidence {
	if req.Inside != message.TLSTunnel {
		return plainBrowserEvidence(req)
	}

	switch from := req.Find("Sec-Fetch-Site"); {
	case req.IsPartOfPage():
		return surelyBrowser
	case from == nil:
		return noBrowser
	case from.Value == "none":
		return maybeBrowser
	}
	return surelyBrowser
}

// plainBrowserEvidence returns how sure it is that a browser has sent req over plain HTTP, where
// browsers send no Sec-Fetch fields.
func plainBrowserEvidence(req *message.Request) evidence {
	agent, accept := req.Find("User-Agent"), req.Find("Accept")
	switch {
	case agent == nil, accept == nil, !strings.HasPrefix(agent.Value, "Mozilla/"):
		return noBrowser
	case strings.HasPrefix(accept.Value, "image/"), strings.HasPrefix(accept.Value, "text/css"):
		return surelyBrowser
	}
	return maybeBrowser
}
