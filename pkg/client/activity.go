package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ActivityBy is what the rows of an Activity stand for.
type ActivityBy string

// The groupings.
const (
	ActivityBySite      ActivityBy = "site"
	ActivityByExit      ActivityBy = "exit"
	ActivityByPrincipal ActivityBy = "principal"
)

// ActivityQuery selects the rows of an Activity. The zero value asks for the 500 busiest sites.
type ActivityQuery struct {
	By ActivityBy
	// Site, if set, counts only the requests for that host.
	Site string
	// Limit is at most 1,000.
	Limit int
}

// Activity sums up what gateways have carried in about the last 30 seconds.
type Activity struct {
	// WindowSeconds is the time that the counts cover. It is shorter just after traffic has started.
	WindowSeconds float64 `json:"windowSeconds"`
	// Rows has the busiest first. Omitted counts those beyond the limit, which Total includes.
	Rows    []ActivityRow `json:"activity"`
	Omitted int           `json:"omitted"`
	Total   ActivityRow   `json:"total"`
}

// ActivityRow is the recent traffic of one site, exit or principal.
type ActivityRow struct {
	// Key is a host, a proxy as namespace/name, or a principal. "(other)" has what there was no room to tell apart, and the exit "(none)"
	// has the requests that got no proxy.
	Key string `json:"key"`
	// Requests counts inspected requests and uninspected tunnels, and Failures those for which the gateway returned an error or an
	// inspected site a server error. PerSecond is the rate of those that neither failed nor ended with a blocked response.
	Requests  int64   `json:"requests"`
	Failures  int64   `json:"failures"`
	PerSecond float64 `json:"perSecond"`
	BytesUp   int64   `json:"bytesUp"`
	BytesDown int64   `json:"bytesDown"`
	// Refused counts the requests that a Site or the token did not allow. They are not among the Requests.
	Refused int64 `json:"refused,omitempty"`
	// Bans counts the cooldowns that a ban has started.
	Bans int64 `json:"bans"`
	// CostPerHour is what an hour of such traffic costs, including its share of prices per hour. It is an exact decimal number.
	CostPerHour string `json:"costPerHour"`
	// Inspected is nil if no response was inspected.
	Inspected *InspectedActivity `json:"inspected,omitempty"`
	// Groups has up to eight groups in use, the busiest first.
	Groups []GroupActivity `json:"groups,omitempty"`
	// OnlyProxy names the proxy that has carried all of the traffic, as namespace/name. It is empty if several have, and for an exit.
	OnlyProxy string `json:"onlyProxy,omitempty"`
	// Rejections has the most frequent sign first. Beyond eight signs, the rarest count as "(other)".
	Rejections []Rejection `json:"rejections,omitempty"`

	// Pacing, BlockedGroups, Findings, Waiting and BannedGroups are set only for a site.
	Pacing        []PacedTarget     `json:"pacing,omitempty"`
	BlockedGroups []BlockedGroup    `json:"blockedGroups,omitempty"`
	Findings      []SiteFinding     `json:"findings,omitempty"`
	Waiting       []WaitingRequests `json:"waiting,omitempty"`
	// BannedGroups has up to eight pools and sources, as namespace/kind/name, whose available proxies are all in cooldown after a ban.
	BannedGroups []string `json:"bannedGroups,omitempty"`
	// ExitsInCooldown counts the proxies that are in cooldown for a site now.
	ExitsInCooldown int `json:"exitsInCooldown,omitempty"`
	// CooldownUntil is set for an exit that is in cooldown for ActivityQuery.Site.
	CooldownUntil time.Time `json:"cooldownUntil,omitzero"`
}

// InspectedActivity describes the inspected requests of an ActivityRow.
type InspectedActivity struct {
	// OK, Banned and RateLimited count each request once, by the response that the client got.
	OK          int64 `json:"ok"`
	Banned      int64 `json:"banned"`
	RateLimited int64 `json:"rateLimited"`
	// Tries counts all responses of sites, including those to retries and control requests. The shares of them are from 0 to 1.
	Tries            int64   `json:"tries"`
	BannedShare      float64 `json:"bannedShare"`
	RateLimitedShare float64 `json:"rateLimitedShare"`
	// TriesPerRequest and LatencyMillis are means, and 0 if no request has ended. The latency includes queues and retries.
	TriesPerRequest float64 `json:"triesPerRequest"`
	LatencyMillis   int64   `json:"latencyMillis"`
	// Rule names a rule that has recently found a response to be banned.
	Rule string `json:"rule,omitempty"`
	// Forbidden is the part of Banned whose URL was to blame, and not the exit. ServerErrors is the part of ActivityRow.Failures in which
	// the client got a 5xx of the site. Controls counts the gateways' own requests.
	Forbidden    int64 `json:"forbidden,omitempty"`
	ServerErrors int64 `json:"serverErrors,omitempty"`
	Controls     int64 `json:"controls,omitempty"`
	// UnmirroredRefusals counts the refused tries for which the site has seen the gateway's own TLS handshake. See Mirror.
	UnmirroredRefusals int64 `json:"unmirroredRefusals,omitempty"`
}

// Rejection counts the inspected tries and control requests that did not get a normal response, and had the same sign.
type Rejection struct {
	// Sign is a status such as 503, the name of a challenge or a rule, or one of "no connection", "reset" and "timeout".
	Sign  string `json:"sign"`
	Tries int64  `json:"tries"`
}

// GroupActivity is the part of an ActivityRow that went through one group of proxies.
type GroupActivity struct {
	// Group is namespace/kind/name, where kind is pool, source or proxy.
	Group string `json:"group"`
	Tier  int    `json:"tier"`
	// Rotating says that the group is a vendor's endpoint with many exits.
	Rotating bool  `json:"rotating,omitempty"`
	Requests int64 `json:"requests"`
}

// Activity returns the principal's own recent traffic, or everyone's to an observer. It blocks for the request and its retries (10 s).
// Errors: ErrNotFound if the operator is too old, *APIError, ErrBadAnswer, ctx's.
func (c *Client) Activity(ctx context.Context, q ActivityQuery) (Activity, error) {
	query := url.Values{}
	if q.By != "" {
		query.Set("by", string(q.By))
	}
	if q.Site != "" {
		query.Set("site", q.Site)
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/activity", query: query}, http.StatusOK)
	if err != nil {
		return Activity{}, err
	}
	var activity Activity
	if err := decode(a.body, &activity); err != nil {
		return Activity{}, err
	}
	if activity.Rows == nil {
		return Activity{}, wrong("activity", "is missing")
	}
	for _, row := range activity.Rows {
		for i := range row.Pacing {
			row.Pacing[i].Target = row.Key
		}
	}
	return activity, nil
}
