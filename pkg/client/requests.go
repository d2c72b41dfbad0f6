package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// maxRequestsBytes bounds a response of /v1/requests. It cannot be fetched in smaller pages, and
// each request may have 16 tries and 32 requests of the gateway's own.
const maxRequestsBytes = 16 << 20

// RequestsQuery selects recent requests. Empty fields select all.
type RequestsQuery struct {
	// Site is a host name in any form that CanonicalTarget accepts. Its subdomains match too.
	Site string
	// Result is ok, banned, rate_limited, relayed or failed. A request matches if its final result
	// or the result of any of its tries is equal.
	Result  string
	Session string
	// Limit is 1 to 1000, and 100 when 0.
	Limit int
	// Continue is the token from an earlier response. It selects only the requests that have
	// finished since that response.
	Continue string
}

// RecentRequests are the newest requests that match a query.
type RecentRequests struct {
	// Requests is sorted oldest first. If its length equals the limit, older requests may have been
	// left out.
	Requests []RecentRequest `json:"requests"`
	// Gateways counts the connected gateways, and SilentGateways counts the connected gateways that
	// did not respond within a second.
	Gateways       int `json:"gateways"`
	SilentGateways int `json:"silentGateways"`
	// Continue is the token for the next RequestsQuery. It is never empty, and stays valid when the
	// operator or a gateway restarts.
	Continue string `json:"continue"`
}

// RecentRequest is one request through a gateway. Its strings come from clients and may contain any
// character.
type RecentRequest struct {
	// Time is when the request finished, on the server's clock.
	Time           time.Time `json:"time"`
	DurationMillis int64     `json:"durationMillis"`
	// WaitMillis is the part of DurationMillis in which no try was under way, as in a queue or a
	// pause.
	WaitMillis int64 `json:"waitMillis,omitempty"`
	// Gateway is an ID that changes when the gateway restarts.
	Gateway   string `json:"gateway"`
	Principal string `json:"principal"`
	Session   string `json:"session,omitempty"`
	// Moved is set if the session has moved to another exit during the request. It is the cause: broken,
	// gone, draining, expired, rejected, cooldown, budget or other. Later releases may add values.
	Moved string `json:"moved,omitempty"`
	// Method is CONNECT for a tunnel that was not inspected, which has no Path. A Path has no query.
	Method string `json:"method"`
	Host   string `json:"host"`
	Path   string `json:"path,omitempty"`
	// RequestEnding is the final outcome that the client received.
	RequestEnding
	// Tries holds the last 16 tries in the order in which they ended, and OmittedTries counts the
	// earlier tries. A request that got no proxy has no tries.
	Tries        []RecentTry `json:"tries"`
	OmittedTries int         `json:"omittedTries,omitempty"`
	// StopRule names the rule that gave the request up. Like all names of the gateway's rules and
	// reasons, it is for people to look up, and can change in any release.
	StopRule string `json:"stopRule,omitempty"`
	// ExitRule names the last reason for which the request waited for an exit, or got none.
	ExitRule string `json:"exitRule,omitempty"`
	// OwnRequests holds up to 32 requests that the gateway has so far sent on its own because of this
	// request, and OmittedOwnRequests counts the others.
	OwnRequests        []OwnRequest `json:"ownRequests,omitempty"`
	OmittedOwnRequests int          `json:"omittedOwnRequests,omitempty"`
}

// OwnRequest is a request that the gateway has sent on its own, such as a control request.
type OwnRequest struct {
	// Reason names why it was sent, and can change in any release.
	Reason string `json:"reason"`
	// TryNumber says which try caused it. The first try has the number 1, even if it is omitted.
	// TryNumber is 0 for a request that came before any try, such as one for robots.txt.
	TryNumber int `json:"tryNumber,omitempty"`
	// Proxy is namespace/name.
	Proxy string `json:"proxy"`
	// Result is as in RequestEnding.
	Result string `json:"result"`
	// Status is the site's HTTP status. If the site did not respond, it is the gateway's, or 0.
	Status int `json:"status,omitempty"`
}

// RequestEnding says how a request or one of its tries has ended.
type RequestEnding struct {
	// Result is ok, banned or rate_limited for a response that the gateway inspected, and relayed
	// for uninspected traffic. It is failed if the site did not respond, or if an inspected
	// response was a server error or did not reach the client whole.
	Result string `json:"result"`
	// Status is the site's HTTP status, or the gateway's if Error is set. It is 0 for a tunnel that
	// was opened successfully, and if there was no whole response.
	Status int `json:"status,omitempty"`
	// Rule names the classification rule that determined Result for an inspected response.
	Rule string `json:"rule,omitempty"`
	// Error is the gateway's error code. Without a Status, it is client_left (the client did not
	// wait for the whole response), http_response_incomplete (the body broke off) or overtaken
	// (another try of the request was quicker).
	Error string `json:"error,omitempty"`
}

// RecentTry is one try to send a request through one proxy.
type RecentTry struct {
	// Proxy is namespace/name, Group is pool/NAME, source/NAME or proxy/NAME, and Exit is set for a
	// rotating proxy.
	Proxy string `json:"proxy"`
	Group string `json:"group"`
	Exit  string `json:"exit,omitempty"`
	Tier  int    `json:"tier"`
	// Address is the host and port of a proxy that was imported from a list. It is empty for other
	// proxies, and once the proxy is gone.
	Address string `json:"address,omitempty"`
	RequestEnding
	// Verdict is the gateway's diagnosis of a try that got an abnormal response. refused and paused
	// blame the exit address, forbidden blames the URL, occasional blames the URL or chance,
	// old_cookies suspects cookies from an earlier exit, and unknown is undecided. It is empty if
	// the request did not wait for a diagnosis.
	Verdict string `json:"verdict,omitempty"`
	// VerdictRule names the rule that gave the verdict, or that ended the wait for one. The name can
	// change in any release.
	VerdictRule string `json:"verdictRule,omitempty"`
	// NextRules names the rule that decided what followed the try. If the request then found no exit,
	// further names follow after spaces. The names can change in any release.
	NextRules string `json:"nextRules,omitempty"`
	// Kind is second for a try that was started beside a silent or slow try, and resumed for a try that
	// asked for the rest of a body. It is empty for an ordinary try. Later releases may add values.
	Kind string `json:"kind,omitempty"`
	// Class says whose result the try was, as far as the gateway knew then: not_sent, exit, url, or open
	// if the exit, the URL or chance may be the cause. Later releases may add values.
	Class string `json:"class,omitempty"`
	// Time is when the try began, on the server's clock.
	Time time.Time `json:"time,omitzero"`
	// DurationMillis is how long the try has taken to get its response or to fail.
	DurationMillis int64 `json:"durationMillis,omitempty"`
	// WaitMillis is for how long no try was under way before this one.
	WaitMillis int64 `json:"waitMillis,omitempty"`
	// RetryAfterMillis is the wait that the site has stated, in Retry-After or as the reset of a quota.
	RetryAfterMillis int64 `json:"retryAfterMillis,omitempty"`
}

// Requests returns the recent requests of all gateways. Requests of other principals are included
// only if the token has the observer permission. It blocks, and retries transient failures for 10
// s. The error is one for an invalid q.Site, *APIError, ErrBadAnswer or the context's error.
func (c *Client) Requests(ctx context.Context, q RequestsQuery) (*RecentRequests, error) {
	query, err := q.values()
	if err != nil {
		return nil, err
	}

	a, err := c.do(ctx,
		call{method: http.MethodGet, path: "/v1/requests", query: query, maxBytes: maxRequestsBytes},
		http.StatusOK)
	if err != nil {
		return nil, err
	}

	var page RecentRequests
	if err := decode(a.body, &page); err != nil {
		return nil, err
	}
	if page.Continue == "" {
		return nil, wrong("continue", "is missing")
	}
	return &page, nil
}

func (q RequestsQuery) values() (url.Values, error) {
	values := url.Values{}
	if q.Site != "" {
		host, err := CanonicalTarget(q.Site)
		if err != nil {
			return nil, err
		}
		values.Set("site", host)
	}

	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	for name, value := range map[string]string{"result": q.Result, "session": q.Session, "continue": q.Continue} {
		if value != "" {
			values.Set(name, value)
		}
	}
	return values, nil
}
