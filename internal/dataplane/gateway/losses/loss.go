package losses

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Loss is a URL that the client has not got. The summary file of epx run stores it.
type Loss struct {
	// URL is HOST:PORT if Method is CONNECT. It has only printable ASCII characters.
	URL    string `json:"url"`
	Method string `json:"method"`
	Cause  Cause  `json:"cause"`
	// Status and Error are as in gatewayapi.Ending.
	Status int    `json:"status,omitzero"`
	Error  string `json:"error,omitzero"`
}

// size counts the bytes that the client has chosen.
func (l *Loss) size() int { return len(l.URL) + len(l.Method) }

// Cause says how the last request for a lost URL has ended.
type Cause string

// The causes. Failed is for a request without a whole response from the site.
const (
	Banned      Cause = "banned"
	RateLimited Cause = "rate_limited"
	ServerError Cause = "server_error"
	Failed      Cause = "failed"
)

// causeOf returns "" if the client has got the site's real response, which a 404 is too.
func causeOf(e gatewayapi.Ending) Cause {
	// No rule has classified a relayed response, so only its status can show a rejection.
	isRelayed := e.Result == gatewayapi.Relayed
	relaysBan := isRelayed && e.Status == http.StatusForbidden
	relaysLimit := isRelayed && e.Status == http.StatusTooManyRequests
	switch {
	case e.Error != "":
		return Failed
	case e.Result == gatewayapi.Banned, relaysBan:
		return Banned
	case e.Result == gatewayapi.RateLimited, relaysLimit:
		return RateLimited
	case e.Status >= http.StatusInternalServerError:
		return ServerError
	case e.Result == gatewayapi.OK, isRelayed:
		return ""
	case e.Status == http.StatusNotFound:
		// It counts as failed if a proxy may have sent it for an unknown host. Either way, fetching the URL again would not help.
		return ""
	}
	return Failed
}

// urlOf returns a URL that shares no memory with m, and is the same for HTTP/1.1 and HTTP/2.
func urlOf(m *message.Request) string {
	if m.IsTunnel() {
		return escape(m.Address)
	}
	scheme, defaultPort := "http://", ":80"
	if m.Inside == message.TLSTunnel {
		scheme, defaultPort = "https://", ":443"
	}
	return escape(scheme + strings.TrimSuffix(m.Address, defaultPort) + m.Path)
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
