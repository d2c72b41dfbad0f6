package responsebody

import (
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Treatment says for how long a response body is held back from the client.
type Treatment uint8

// These values say whether and for how long a response body is held back from the client.
const (
	// Pass passes the body on to the client, and holds back no more than the beginning that the
	// rules of a Site can read.
	Pass Treatment = iota
	// HoldBriefly holds a body for the time BriefHold.
	HoldBriefly
	// HoldWhole holds a body back until it is complete, but at most for the time that
	// Timeouts.HoldTime returns for its principal.
	HoldWhole
	// HoldJoined is like HoldWhole, but package resume holds the body. If the body breaks off, that
	// package first asks the site for the rest.
	HoldJoined
)

// BriefHold is how long the treatment HoldBriefly holds a body, counted from the arrival of the
// response's head.
const BriefHold = time.Second

// TreatmentOf returns the treatment of a normal response to a request that can be repeated.
func TreatmentOf(req *message.Request, resp *message.Head) Treatment {
	mediaType, _, _ := strings.Cut(strings.ToLower(value(resp, "Content-Type")), ";")
	mediaType = strings.TrimSpace(mediaType)
	_, resumable := PartOf(req, resp)
	switch {
	case resp.Length > MaxSize, mediaType == "text/event-stream":
		// A body that is too large, or an endless event stream, would never be complete in memory.
		return Pass
	case mediaType == "text/html", mediaType == "application/xhtml+xml":
		// A page often changes with each request, even if it has a validator.
		return HoldWhole
	case resumable:
		// Asking for the rest of a broken body costs less than repeating the request.
		return HoldJoined
	case resp.Length < 0:
		// A body of unknown length may be a stream, whose client waits for each part.
		return HoldBriefly
	}
	return HoldWhole
}
