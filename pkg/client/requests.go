package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// maxRequestsBytes bounds a response of /v1/requests. It cannot be fetched in smaller pages, and each request may have 16 tries.
const maxRequestsBytes = 16 << 20

// RequestsQuery selects recent requests. Empty fields select all.
type RequestsQuery struct {
	// Site is a host name as CanonicalTarget takes it. It selects its subdomains too.
	Site string
	// Result is ok, banned, rate_limited, relayed or failed. It also selects a request of which only a try had it.
	Result  string
	Session string
	// Limit is 1 to 1000, and 100 when 0.
	Limit int
	// Continue, from an earlier response, selects the requests that have ended since.
	Continue string
}

// RecentRequests are the newest requests that match a query.
type RecentRequests struct {
	// Requests has the oldest first. If there are as many as the limit, older ones may have been left out.
	Requests []RecentRequest `json:"requests"`
	// Gateways counts the connected gateways, and SilentGateways those of them that did not respond within a second.
	Gateways       int `json:"gateways"`
	SilentGateways int `json:"silentGateways"`
	// Continue is never empty. It stays valid when the operator or a gateway restarts.
	Continue string `json:"continue"`
}

// RecentRequest is one request through a gateway. Its texts come from clients and may contain any character.
type RecentRequest struct {
	// Time is when it ended, on the server's clock.
	Time           time.Time `json:"time"`
	DurationMillis int64     `json:"durationMillis"`
	// Gateway is an ID that changes when the gateway restarts.
	Gateway   string `json:"gateway"`
	Principal string `json:"principal"`
	Session   string `json:"session,omitempty"`
	// Method is CONNECT for a tunnel that was not inspected, which has no Path. A Path has no query.
	Method string `json:"method"`
	Host   string `json:"host"`
	Path   string `json:"path,omitempty"`
	// RequestEnding is what the client got.
	RequestEnding
	// Tries has the last 16, and OmittedTries counts those before them. A request that got no proxy has none.
	Tries        []RecentTry `json:"tries"`
	OmittedTries int         `json:"omittedTries,omitempty"`
}

// RequestEnding says how a request or one of its tries has ended.
type RequestEnding struct {
	// Result is ok, banned or rate_limited for an inspected response, relayed for other traffic, and failed without a response of the site
	// or with a server error of an inspected site.
	Result string `json:"result"`
	// Status is the site's, or the gateway's if Error is set. It is 0 for a tunnel that was opened.
	Status int `json:"status,omitempty"`
	// Rule names the rule that gave an inspected response its result.
	Rule string `json:"rule,omitempty"`
	// Error is the gateway's error code.
	Error string `json:"error,omitempty"`
}

// RecentTry is one use of one exit.
type RecentTry struct {
	// Proxy is namespace/name, Group is pool/NAME, source/NAME or proxy/NAME, and Exit is set for a rotating proxy.
	Proxy string `json:"proxy"`
	Group string `json:"group"`
	Exit  string `json:"exit,omitempty"`
	Tier  int    `json:"tier"`
	RequestEnding
	// Verdict says what a try that was not normal turned out to mean: refused or paused (the exit), forbidden (the URL), occasional (the
	// URL or chance) or unknown. It is empty if the request did not wait for that.
	Verdict string `json:"verdict,omitempty"`
}

// Requests returns the recent requests of all gateways. Only an observer sees those of other principals. It blocks for the request and
// its retries (10 s). Errors: ErrNotFound if the operator is too old, one that names the site, *APIError, ErrBadAnswer, ctx's.
func (c *Client) Requests(ctx context.Context, q RequestsQuery) (*RecentRequests, error) {
	query, err := q.values()
	if err != nil {
		return nil, err
	}
	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/requests", query: query, maxBytes: maxRequestsBytes}, http.StatusOK)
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
