package losses

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Outcome describes a request that has ended. A gateway can send it to an epx run of another
// release, so fields are only ever added.
type Outcome struct {
	Method string `json:"method"`
	// URL has the same form as Loss.URL.
	URL string `json:"url"`
	// Host is the canonical name of the site.
	Host string `json:"host"`
	Role Role   `json:"role,omitzero"`
	Body Body   `json:"body,omitzero"`
	gatewayapi.Ending
	// RedirectsToItself says that the response was a redirect to the URL of the request.
	RedirectsToItself bool `json:"redirectsToItself,omitzero"`
	// RedirectsTo is the URL to which the response was a redirect, or empty. It lacks a query that
	// names the request's own path, as that of a login does.
	RedirectsTo string `json:"redirectsTo,omitzero"`
	// Range is as in Loss.
	Range string `json:"range,omitzero"`
	// Sent is the size in bytes of the body of an upload, and 0 for other requests.
	Sent int64 `json:"sent,omitzero"`
	// Received is the size in bytes of the response's body. It is 0 if that is unknown, or if the
	// client has closed a download early on purpose.
	Received int64 `json:"received,omitzero"`
	// Overtaken says that the request has failed, but that an identical request has succeeded since
	// this request began.
	Overtaken bool `json:"overtaken,omitzero"`
	// Unknown is nil unless the response was a copy of a block page that no rule knows.
	Unknown *UnknownPage `json:"unknown,omitzero"`
}

// Body identifies the body of a request, in order to tell apart the calls of an API that has a
// single URL. It is zero for a request without a body.
type Body struct {
	// Length is the length that the client has announced.
	Length int64 `json:"length,omitzero"`
	// Hash is the hash of the content. It is 0 if the gateway has not seen all of the body.
	Hash uint64 `json:"hash,omitzero"`
}

// UnknownPage describes a block page that no rule recognizes, as reported in a finding with the
// conclusion unknown_page.
type UnknownPage struct {
	Host   string `json:"host"`
	Status int    `json:"status"`
	gatewayapi.Page
}

// Role says what purpose a request has for its client.
type Role string

// These are the purposes that a request can have for its client.
const (
	// Document is the role of a request for a page that a browser navigates to, and of every
	// request from a client that is not a browser.
	Document Role = ""
	// Call is a request that a page's script sends to the page's own site. Pages routinely cancel
	// such requests.
	Call Role = "call"
	// Subresource is any other request of a browser, such as one for an image, a frame or a tracker.
	Subresource Role = "subresource"
)

// RoleOf returns the role of a request, which it reads from the Sec-Fetch fields that browsers
// send.
func RoleOf(m *message.Request) Role {
	purpose := m.Find("Sec-Fetch-Dest")
	if purpose == nil || purpose.Value == "document" {
		return Document
	}

	// The value "none" does not count as the same site, because it marks the requests that a
	// browser sends to its own vendor.
	from := m.Find("Sec-Fetch-Site")
	isSameSite := from == nil || from.Value == "same-origin" || from.Value == "same-site"
	if purpose.Value == "empty" && isSameSite {
		return Call
	}
	return Subresource
}

// Verdict says whether an Outcome counts as a page, as a loss or as neither.
// docs/reference/summary.md has these rules as a table.
type Verdict uint8

// These are the ways in which a finished request can count: as a page, as a loss or as neither.
const (
	// Page is for the site's real response. A 404 is a real response too. So is a 400, which the
	// Ledger then leaves out of the pages for its status.
	Page Verdict = iota
	// Lost is for a failure that counts against --max-lost.
	Lost
	// LostApart is for a failure that is listed separately, and does not count against --max-lost.
	LostApart
	// Unrecognized is for a copy of a block page that no rule recognizes (UnknownPage). It counts
	// as lost, but its URL is not listed, because earlier copies have already passed as pages.
	Unrecognized
	// Settled is for a request that counts neither as a page nor as a loss, and leaves nothing to
	// fetch again.
	Settled
)

// Verdict returns whether o counts as a page, as a loss or as neither.
func (o *Outcome) Verdict() Verdict {
	isCancelledCall := o.Role == Call && o.Error == gatewayapi.CodeClientLeft
	counts := o.Role != Subresource && !isCancelledCall
	hasFailed := o.HasFailed()
	switch {
	case gatewayapi.IsRefusal(o.Error):
		// The gateway refuses the URL, so an earlier failure for it, such as robots_unavailable,
		// does not matter.
		return Settled
	case o.Overtaken:
		return Settled
	case o.lacksRobotsFile() && (hasFailed || o.Unknown != nil):
		// A missing robots.txt is no loss, because RFC 9309 takes any 4xx, and endless redirects, to
		// mean that there are no rules.
		return Settled
	case hasFailed && counts:
		return Lost
	case hasFailed:
		return LostApart
	case !counts, o.Method == http.MethodConnect:
		return Settled
	case o.Result == gatewayapi.Failed: // This is a 404 that a proxy may have sent for an unknown host.
		return Settled
	case o.Unknown != nil:
		return Unrecognized
	}
	return Page
}

func (o *Outcome) lacksRobotsFile() bool {
	return o.Error == "" && (isClientError(o.Status) || o.RedirectsToItself) && o.isForRobotsFile()
}

func (o *Outcome) isForRobotsFile() bool {
	_, rest, _ := strings.Cut(o.URL, "://")
	_, path, _ := strings.Cut(rest, "/")
	return path == "robots.txt"
}

// showsServingHost reports whether the host has sent some content. robots.txt does not count,
// because a broken application often still serves that file.
func (o *Outcome) showsServingHost() bool {
	hasContent := o.Status/100 == 2 || o.countedStatus() == http.StatusNotModified
	return hasContent && !o.HasFailed() && o.Unknown == nil && !o.isForRobotsFile()
}

// countedStatus returns the status as which the response counts. A client that resumes a whole file
// gets 416, which confirms its copy as a 304 does. Some sites block other requests with that status.
func (o *Outcome) countedStatus() int {
	if o.Range != "" && o.Status == http.StatusRequestedRangeNotSatisfiable {
		return http.StatusNotModified
	}
	return o.Status
}

// HasFailed reports whether the client lacks the site's real response.
func (o *Outcome) HasFailed() bool { return o.cause() != "" }

// cause returns "" if the client has got the site's real response.
func (o *Outcome) cause() Cause {
	cause := causeOf(o.Ending)
	if cause == "" && o.isSentBack() {
		return Redirected
	}
	return cause
}

// causeOf returns the cause of the loss for a request with the ending e. It returns "" if the
// ending shows no loss.
func causeOf(e gatewayapi.Ending) Cause {
	// No rule has classified a relayed response, so only its status can show a rejection.
	isRelayed := e.Result == gatewayapi.Relayed
	relaysBan := isRelayed && e.Status == http.StatusForbidden
	relaysLimit := isRelayed && e.Status == http.StatusTooManyRequests
	deniesAccess := e.Status == http.StatusUnauthorized || e.Status == http.StatusUnavailableForLegalReasons
	switch {
	case e.Error != "":
		return Failed
	case e.Result == gatewayapi.Banned, relaysBan:
		return Banned
	case e.Result == gatewayapi.RateLimited, relaysLimit:
		return RateLimited
	case e.Status >= http.StatusInternalServerError:
		return ServerError
	case deniesAccess && !site.IsOwnRule(e.Rule):
		return Denied
	case e.Result == gatewayapi.OK, isRelayed:
		return ""
	case e.Status == http.StatusNotFound:
		// A 404 has the result Failed if a proxy may have sent it for an unknown host. Whoever sent
		// it, fetching the URL again would not help, so it is no loss.
		return ""
	}
	return Failed
}

// URLOf returns the URL of the request m. The string shares no memory with m, and is the same for
// HTTP/1.1 and HTTP/2.
func URLOf(m *message.Request) string {
	if m.IsTunnel() {
		return escape(m.Address)
	}
	scheme, defaultPort := "http://", ":80"
	if m.Inside == message.TLSTunnel {
		scheme, defaultPort = "https://", ":443"
	}
	// A site can redirect to its own name in another case, and clients differ in which they send then.
	return escape(scheme + strings.TrimSuffix(strings.ToLower(m.Address), defaultPort) + m.Path)
}

// escape percent-encodes the bytes that JSON would replace, or that a terminal would interpret.
func escape(url string) string {
	var escaped strings.Builder
	escaped.Grow(len(url))
	for _, b := range []byte(url) {
		if b <= ' ' || b > '~' {
			fmt.Fprintf(&escaped, "%%%02X", b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return escaped.String()
}
