package losses

import "net/http"

// Loss is a URL that the client has not got. The summary file of epx run stores it.
type Loss struct {
	// URL is HOST:PORT if Method is CONNECT. It has only printable ASCII characters.
	URL    string `json:"url"`
	Method string `json:"method"`
	// Range is the Range field of a request for a part of the file, with the characters of URL.
	Range string `json:"range,omitzero"`
	Cause Cause  `json:"cause"`
	// Status is the HTTP status and Error the gateway's error code with which the request ended, as
	// in gatewayapi.Ending.
	Status int    `json:"status,omitzero"`
	Error  string `json:"error,omitzero"`
}

// size returns the bytes of the strings in l whose length the client controls.
func (l *Loss) size() int { return len(l.URL) + len(l.Method) + len(l.Range) }

func (l *Loss) isRejectedPost() bool {
	isUnavailable := l.Cause == ServerError && l.Status == http.StatusServiceUnavailable
	return l.Method == http.MethodPost && (l.Cause == Banned || l.Cause == RateLimited || isUnavailable)
}

// Cause says how the last request for a lost URL has ended.
type Cause string

// The causes of a loss. Denied is for the statuses 401 and 451. Redirected is for a GET that was
// redirected to its own URL. Failed is for a request without a complete response from the site.
const (
	Banned      Cause = "banned"
	RateLimited Cause = "rate_limited"
	Denied      Cause = "denied"
	ServerError Cause = "server_error"
	Redirected  Cause = "redirected"
	Failed      Cause = "failed"
)
