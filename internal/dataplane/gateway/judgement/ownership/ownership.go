// Package ownership determines whether a request belongs to a particular user. A request that
// belongs to a user, or to an exchange of several requests, can change something at its site
// although it is a GET: it can advance a cursor, use up a link or show an account from a second
// address.
//
// History.Describe finds the Traits of a request once, when it arrives. Two decisions follow from
// the traits. Traits.Overlap says whether a second try may join the first at the site, and
// Traits.Refetch whether the gateway may fetch the page again on its own.
package ownership

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Traits are the properties of a request that show whether it belongs to a user or to an exchange
// of several requests. The zero value is for a request of the gateway's own.
type Traits struct {
	// Login is a hash that is equal for the requests of one user. It covers the Cookie and
	// Authorization fields, and equals Key if the request has neither. It is 0 if the request
	// identifies no user.
	Login uint64
	// Key is a hash of the request's credentials. Unlike Login, it leaves out the cookies, which
	// many sites change with each response.
	Key uint64
	// Range is a hash of the Range field, or 0.
	Range uint64
	// Link says whether the URL is signed, and whether it had expired when the request arrived.
	Link Link
	// Repeated says that the principal has asked for the URL again within a minute of getting it,
	// as with a cursor or polling.
	Repeated bool
	// JustWorked says that the principal has got a response with a status below 400 for the URL
	// within the last minute.
	JustWorked bool

	purpose purpose
	// mayAct says that the request may change something at the site, because it is not a GET or has
	// a body.
	mayAct     bool
	hasCookies bool
	// hasCredentials says that the header fields have credentials. Credentials in the URL are
	// recorded in url.
	hasCredentials bool
	url            urlTraits
}

// purpose is what the client does with the response.
type purpose uint8

const (
	forPage purpose = iota
	// forEvents is for a request that a browser's script has made, or a request that is meant to
	// stay open.
	forEvents
	// forStaticFile is a browser's request for a style, a script, an image or a font.
	forStaticFile
)

func traitsOf(req *message.Request) Traits {
	t := Traits{
		Range:   rangeOf(req),
		purpose: purposeOf(req),
		mayAct:  req.Method != http.MethodGet || req.Length != 0,
		url:     traitsOfURL(req.Path),
	}

	var login uint64
	for i := range req.Fields {
		switch f := &req.Fields[i]; {
		case f.Is("Cookie"):
			t.hasCookies = true
			login = addToHash(login, f.Value)
		case f.Is("Authorization"):
			t.hasCredentials = true
			login = addToHash(login, f.Value)
			t.Key = addToHash(t.Key, f.Value)
		case f.Kind == message.EndToEnd && namesCredentials(f.Name):
			t.hasCredentials = true
			if !mayChangeWithEachRequest(f.Name) {
				t.Key = addToHash(t.Key, f.Value)
			}
		}
	}

	t.Login = cmp.Or(login, t.Key)
	return t
}

func purposeOf(req *message.Request) purpose {
	if req.Upgrades() || contains(req, "Accept", "text/event-stream") ||
		asksToWait(req.Path) || contains(req, "Prefer", "wait=") { // RFC 7240 defines the latter.
		return forEvents
	}
	if destination := req.Find("Sec-Fetch-Dest"); destination != nil {
		switch destination.Value {
		case "empty":
			return forEvents
		case "style", "script", "image", "font":
			return forStaticFile
		}
		return forPage
	}
	if req.Inside == message.TLSTunnel {
		return forPage
	}

	// Browsers send Sec-Fetch-Dest only to HTTPS sites. Over plain HTTP, only a request for a page
	// can be told apart from a script's request.
	isBrowser := contains(req, "User-Agent", "Mozilla/") &&
		cmp.Or(req.Find("Accept-Language"), req.Find("Referer"), req.Find("Origin")) != nil
	if isBrowser && !contains(req, "Accept", "application/xhtml+xml") {
		return forEvents
	}
	return forPage
}

// IsForStaticFile reports whether req is a browser's request for a style, a script, an image or a font.
func IsForStaticFile(req *message.Request) bool { return purposeOf(req) == forStaticFile }

func contains(req *message.Request, field, text string) bool {
	f := req.Find(field)
	return f != nil && strings.Contains(f.Value, text)
}

// HasCookies reports whether the request has a Cookie field.
func (t *Traits) HasCookies() bool { return t.hasCookies }

// MayBeSigned reports whether the URL may be signed, so that it works only from the address for
// which the site made it.
func (t *Traits) MayBeSigned() bool {
	return t.url.isRandom || t.url.hasCredentials || t.url.signature.isFound
}

// Overlap says whether the gateway may send a second try of a request while the first try is still
// waiting for the site's response.
type Overlap uint8

// These are the rules for when a second try of a request may be sent, from the strictest to the
// most liberal.
const (
	// Never allows no second try. The request waits for the first try, however long that takes.
	Never Overlap = iota
	// CutIfFlaky is like Cut, but a silent try is aborted only if it goes through proxies that
	// often fail. With other proxies, the site is the likelier cause of the silence.
	CutIfFlaky
	// Cut allows no second try at the same time. But a try that stays silent for long is aborted,
	// and the request is then repeated.
	Cut
	// Late allows a second try once the first has run for LatePatience.
	Late
	// Prompt allows a second try as soon as the first is slower than usual.
	Prompt
)

// LatePatience is the time after which a crawler's own retry loop would usually give up a try, so
// that a site must tolerate a second try by then anyway.
const LatePatience = 10 * time.Second

// Allowed reports whether a second try of a request may be sent while the first try is still
// running, either promptly or after a delay.
func (o Overlap) Allowed() bool { return o >= Late }

// AllowedAfter reports whether a second try may be sent beside a first try that has been running
// for the given time.
func (o Overlap) AllowedAfter(running time.Duration) bool {
	return o == Prompt || o == Late && running >= LatePatience
}

// Overlap returns the rule for second tries of the request. keepsExit says that the request must
// keep its exit, because it has a session or a login, or follows a redirect.
func (t *Traits) Overlap(keepsExit bool) Overlap {
	switch {
	case t.purpose == forEvents:
		// A second try at the same time can break a long poll.
		return Never
	case t.purpose == forStaticFile:
		// A static file is the same for everybody, and its page does not load without it.
		return Prompt
	case t.hasCredentials, t.url.hasCredentials, t.Repeated:
		// A second try at the same time is unsafe, because each request may take the next batch of
		// a cursor.
		return CutIfFlaky
	case keepsExit:
		return Cut
	case t.hasCookies, t.url.isRandom:
		// The cookie may name a cursor, and the link may work only once. But most cookies only
		// track visitors, and most UUIDs only name an item.
		return Late
	}
	return Prompt
}

// Refetch says whether the gateway may fetch a page that has worked once more on its own, as a
// control request or for a page check.
type Refetch uint8

// These are the rules for whether the gateway may fetch a page again on its own, from the strictest
// to the most liberal.
const (
	NoRefetch Refetch = iota
	// AsLastChoice is for a URL with a random part, which may work only once. The exit that has
	// fetched the URL may fetch it again, once the site has refused that exit several other URLs in
	// a row. If the page is then served, the exit is not banned, but a refusal alone proves
	// nothing.
	AsLastChoice
	// WithoutLogin is for a page that was fetched with cookies or credentials. The gateway fetches
	// it again without them, which may not work.
	WithoutLogin
	AsSent
)

// IsRoutine reports whether the gateway may fetch the page again whenever it has a reason, and not
// only as a last choice.
func (r Refetch) IsRoutine() bool { return r >= WithoutLogin }

// Refetch returns whether the gateway may fetch the request's page again on its own. In addition to that
// rule, the page of a session or a login may be fetched only through the exit of that session or login.
func (t *Traits) Refetch() Refetch {
	isPersonal := t.hasCookies || t.hasCredentials
	switch {
	case t.mayAct, t.url.mayBeUsedUp(), t.Repeated && !t.url.isFrontPage:
		return NoRefetch
	case isPersonal && t.url.hasQuery:
		// The query may name a cursor, which the site advances without the cookie too.
		return NoRefetch
	case t.url.isRandom:
		return AsLastChoice
	case isPersonal:
		return WithoutLogin
	}
	return AsSent
}

// IsPersonal reports whether a header field must be left out of the gateway's own requests.
func IsPersonal(f message.Field) bool {
	if f.Is("Referer") {
		return traitsOfURL(f.Value).hasCredentials
	}
	return f.Is("Cookie") || f.Kind == message.EndToEnd && namesCredentials(f.Name)
}
