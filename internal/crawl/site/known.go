package site

import (
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// These limits bound the work for each response, and keep long articles that quote a block page
// from being mistaken for one. Block pages are short and show their keywords early.
const (
	// signReach is how many bytes at the beginning of a page are searched for keywords.
	signReach = 16 << 10
	// smallPage is the largest size of a page that counts as small, in bytes.
	smallPage = 32 << 10
)

// knownPage describes how to recognize one block page of a widely used bot defence: by a header
// field, a redirect or marks in the HTML.
type knownPage struct {
	defence string
	header  *HeaderMatch
	// redirect is a prefix of the redirect's target, which starts either at the target's host or at
	// its path.
	redirect string
	// marks are texts in specific parts of the HTML, which must all be in the page. A page is
	// parsed only if it contains the text of the first mark, so that text should be rare. It must
	// have at least shortestKeyword bytes.
	marks []mark
	// maxSize is the largest decoded size of a matching page. 0 means no limit.
	maxSize int
	// final says that waiting does not end the refusal, as in Sign.Final. It applies only to a
	// response with a 2xx status.
	final bool
	// unwelcome says that the defence challenges every address alike, so that another exit does not
	// help.
	unwelcome bool
}

// knownPages lists the known block pages, which are checked in order. Each entry needs a case in
// package sitetest, and each defence must be listed in docs/reference/gateway/blocks.md. The block
// page of a single site belongs in a Site.
var knownPages = []knownPage{
	{defence: "Akamai", marks: []mark{{refreshTarget, "bm-verify="}}, maxSize: smallPage},
	{defence: "Akamai", marks: []mark{{elementID, "sec-if-cpt-container"}}, maxSize: smallPage},
	{
		defence: "Akamai",
		marks:   []mark{{elementID, "sec-cpt-if"}, {pageTitle, "Challenge Validation"}},
		maxSize: smallPage,
	},
	{defence: "Amazon", marks: []mark{{formAction, "/errors/validateCaptcha"}}, maxSize: smallPage},
	{defence: "Anubis", marks: []mark{{elementID, "anubis_challenge"}}, final: true, unwelcome: true},
	{defence: "Anubis", redirect: "/.within.website/?redir=", unwelcome: true},
	{defence: "CrowdSec", marks: []mark{{pageTitle, "CrowdSec Captcha"}}, final: true},
	{defence: "F5", marks: []mark{{pageTitle, "Request Rejected"}, {visibleText, "support ID"}}, maxSize: smallPage},
	{defence: "Fastly", marks: []mark{{pageTitle, "Client Challenge"}, {resourceURL, "/_fs-ch-"}}, maxSize: smallPage},
	{defence: "HUMAN", marks: []mark{{elementID, "px-captcha"}}, maxSize: smallPage},
	// Ordinary pages load _Incapsula_Resource too, but without a frame and with another hash.
	{
		defence: "Imperva",
		marks:   []mark{{resourceURL, "_Incapsula_Resource"}, {elementName, "iframe"}},
		maxSize: 2 << 10,
		final:   true,
	},
	{
		defence: "Imperva",
		marks:   []mark{{scriptText, "_Incapsula_Resource"}, {elementName, "iframe"}},
		maxSize: 2 << 10,
		final:   true,
	},
	{defence: "Imperva", marks: []mark{{resourceURL, "SWJIYLWA=5074a744"}}, maxSize: 2 << 10},
	{defence: "Imperva", marks: []mark{{pageTitle, "Pardon Our Interruption"}}, maxSize: smallPage},
	{defence: "Imunify360", marks: []mark{{pageTitle, "One moment, please..."}}, maxSize: smallPage},
	{defence: "Radware", redirect: "validate.perfdrive.com/"},
	{defence: "Radware", marks: []mark{{pageTitle, "Radware Captcha Page"}}, maxSize: smallPage},
	{defence: "Radware", marks: []mark{{pageTitle, "ShieldSquare Captcha"}}, maxSize: smallPage},
	{defence: "SiteGround", header: &HeaderMatch{Name: "sg-captcha", Contains: "challenge"}},
	{defence: "SiteGround", marks: []mark{{refreshTarget, "/.well-known/sgcaptcha/"}}, maxSize: smallPage},
	{
		defence: "Sucuri",
		marks:   []mark{{scriptText, "sucuri_cloudproxy_js"}, {pageTitle, "You are being redirected..."}},
		maxSize: smallPage,
	},
}

var knownKeywords = func() *keywords {
	all := &keywords{}
	for _, known := range knownPages {
		if len(known.marks) > 0 {
			all.add(known.marks[0].text)
		}
	}
	return all
}()

// findKnownPage returns the known block page that the response matches, or nil. body returns the
// beginning of the content, as in Classify.
func findKnownPage(response *message.Head, body func() []byte) *knownPage {
	suspect, target := suspectPage(response, body), redirectTarget(response)
	for i := range knownPages {
		switch known := &knownPages[i]; {
		case known.header != nil && known.header.matches(response),
			target != nil && known.matchesRedirect(target),
			suspect != nil && known.matchesPage(suspect):
			return known
		}
	}
	return nil
}

// suspectPage parses the response if it is a small HTML page that contains a keyword of a known
// block page, and otherwise returns nil. Ordinary pages are therefore not parsed.
func suspectPage(response *message.Head, body func() []byte) *markup {
	if response.Length > smallPage || !IsHTML(response) {
		return nil
	}
	sent := body()
	if len(sent) > smallPage || !knownKeywords.occurIn(decode(response, sent, signReach)) {
		return nil
	}
	return parseMarkup(decode(response, sent, smallPage+1))
}

func redirectTarget(response *message.Head) *url.URL {
	if response.Status/100 != 3 {
		return nil
	}
	target, _ := url.Parse(valueOf(response, "Location")) // An invalid Location matches no known page.
	return target
}

func (k *knownPage) matchesRedirect(target *url.URL) bool {
	if k.redirect == "" {
		return false
	}
	path := target.RequestURI()
	return strings.HasPrefix(path, k.redirect) || strings.HasPrefix(target.Host+path, k.redirect)
}

func (k *knownPage) matchesPage(page *markup) bool {
	fits := k.maxSize == 0 || page.size <= k.maxSize
	return fits && len(k.marks) > 0 && page.hasAll(k.marks)
}

func (k *knownPage) classify(status int) (Classification, Sign) {
	sign := Sign{Outcome: Refused, Name: k.defence, Final: k.final && status/100 == 2, NeedsGET: true}
	if k.unwelcome {
		sign.Outcome = Unwelcome
	}
	return Classification{Result: Banned, Rule: k.defence}, sign
}
