package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// ActivityBy selects how the rows of an Activity are grouped.
type ActivityBy string

// The values of ActivityBy.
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
	// Exits asks for ActivityRow.Exits, which can take a second.
	Exits bool
}

// Activity summarizes the traffic through the gateways in about the last 30 seconds.
type Activity struct {
	// WindowSeconds is the time that the counts cover. It is shorter just after traffic has started.
	WindowSeconds float64 `json:"windowSeconds"`
	// Rows is sorted with the busiest row first, after the hosts that stand for a platform.
	// Omitted counts the rows beyond the limit. Total includes the omitted rows.
	Rows    []ActivityRow `json:"activity"`
	Omitted int           `json:"omitted"`
	Total   ActivityRow   `json:"total"`
}

// ActivityRow is the recent traffic of one site, exit or principal.
type ActivityRow struct {
	// Key is a host, a proxy as namespace/name, or a principal. The key "(other)" combines the
	// traffic of keys that exceeded the server's limit on tracked keys. With ActivityByExit, the
	// key "(none)" has the requests that got no proxy.
	Key string `json:"key"`
	// Address is set with ActivityByExit, as in RecentTry.
	Address string `json:"address,omitempty"`
	// Requests counts inspected requests (whose TLS the gateway terminated) and uninspected tunnels.
	// Failures counts the requests for which the gateway returned an error or an inspected site returned
	// a server error, and inspected requests whose body broke off or whose client left. PerSecond is the
	// rate of requests that neither failed nor ended with a ban or rate limit.
	Requests  int64   `json:"requests"`
	Failures  int64   `json:"failures"`
	PerSecond float64 `json:"perSecond"`
	BytesUp   int64   `json:"bytesUp"`
	BytesDown int64   `json:"bytesDown"`
	// Refused counts the requests that a Site resource or the token did not allow. They are not
	// included in Requests.
	Refused int64 `json:"refused,omitempty"`
	// Bans counts the cooldowns that a ban has started.
	Bans int64 `json:"bans"`
	// CostPerHour is what an hour of such traffic costs, including its share of prices per hour. It
	// is an exact decimal number.
	CostPerHour string `json:"costPerHour"`
	// Inspected is nil if no response was inspected.
	Inspected *InspectedActivity `json:"inspected,omitempty"`
	// Groups lists up to eight groups of proxies that carried this traffic, the busiest first.
	Groups []GroupActivity `json:"groups,omitempty"`
	// OnlyProxy names the proxy that carried all of the traffic, as namespace/name. It is empty if
	// several proxies carried traffic, and with ActivityByExit.
	OnlyProxy string `json:"onlyProxy,omitempty"`
	// OnlyProxyAddress is set for a site. It is the address of OnlyProxy, as in RecentTry.
	OnlyProxyAddress string `json:"onlyProxyAddress,omitempty"`
	// Rejections counts abnormal responses by symptom, the most frequent first. Beyond eight
	// symptoms, the rarest are combined as "(other)".
	Rejections []Rejection `json:"rejections,omitempty"`
	// SessionMoves counts how often a session has moved to another exit, by the causes of
	// RecentRequest.Moved. A move counts for the host of its request, and for the exit that the
	// session has left.
	SessionMoves map[string]int64 `json:"sessionMoves,omitempty"`
	// BudgetRefusal names a Budget that has stopped requests before their first try, and says when it
	// refills.
	BudgetRefusal string `json:"budgetRefusal,omitempty"`
	// ProxyRefusal is nil unless a proxy itself has refused a tunnel.
	ProxyRefusal *ProxyRefusal `json:"proxyRefusal,omitempty"`

	// Pacing, BlockedGroups, Findings, Waiting and BannedGroups are set only for a site. Findings
	// with the conclusion never_served or shared_limit are in Activity.Total instead.
	Pacing        []PacedTarget     `json:"pacing,omitempty"`
	BlockedGroups []BlockedGroup    `json:"blockedGroups,omitempty"`
	Findings      []SiteFinding     `json:"findings,omitempty"`
	Waiting       []WaitingRequests `json:"waiting,omitempty"`
	// BannedGroups has up to eight pools and sources, as namespace/kind/name, whose available
	// proxies are all in cooldown after a ban.
	BannedGroups []string `json:"bannedGroups,omitempty"`
	// ExitsInCooldown counts the proxies that are in cooldown for a site now.
	ExitsInCooldown int `json:"exitsInCooldown,omitempty"`
	// PausedProxies lists the proxies that a gateway has paused for a site after rejections or
	// failures, as namespace/name. All rows together list at most 10,000.
	PausedProxies []string `json:"pausedProxies,omitempty"`
	// Exits is set for a site with ActivityQuery.Exits. It is nil if no gateway has responded, and
	// for the less busy sites of a large fleet.
	Exits *SiteExits `json:"exits,omitempty"`
	// UnappliedSites lists the Sites of a site whose settings do not hold, because at least some of
	// the traffic is not inspected.
	UnappliedSites []UnappliedSite `json:"unappliedSites,omitempty"`
	// LastPageAt is when a site last served an inspected request. The operator remembers that for
	// up to a day, and not across restarts.
	LastPageAt time.Time `json:"lastPageAt,omitzero"`
	// LastPages is the group that has got the page of LastPageAt, or nil. Its Requests count the pages
	// that it has got in a row.
	LastPages *GroupActivity `json:"lastPages,omitempty"`
	// NeverServed reports that the site is among the hosts that a never_served finding stands for.
	NeverServed bool `json:"neverServed,omitempty"`
	// OthersServe reports that the site serves no pages now, while each principal that asks for it
	// gets pages from other hosts.
	OthersServe bool `json:"othersServe,omitempty"`
	// PagesPerBan is the median number of pages that a site served to each recently banned proxy
	// before its ban. It is 0 if unknown.
	PagesPerBan int64 `json:"pagesPerBan,omitempty"`
	// CooldownUntil is set with ActivityByExit if the proxy is in cooldown for ActivityQuery.Site.
	// It is when the cooldown ends.
	CooldownUntil time.Time `json:"cooldownUntil,omitzero"`
}

// ProxyRefusal is the response with which a proxy has refused a tunnel.
type ProxyRefusal struct {
	// Status is 0 for a SOCKS proxy.
	Status int `json:"status,omitempty"`
}

// SiteExits says which proxies the gateways would pick for a site.
type SiteExits struct {
	// Available counts the available proxies.
	Available int `json:"available"`
	// Usable counts the available proxies that are not in Unusable.
	Usable int `json:"usable"`
	// Unusable lists the available proxies that a gateway would pass over for an inspected request,
	// for any reason, as namespace/name.
	Unusable []string `json:"unusable,omitempty"`
	// Causes says, by the names in Unusable, why a proxy is passed over: tier (the Site's maxTier),
	// budget, cooldown, refused, paused, resting, untested or failing. Later releases may add values.
	Causes map[string]string `json:"causes,omitempty"`
}

// InspectedActivity describes the requests of an ActivityRow that the gateway inspected, which
// means that it terminated TLS and classified the response.
type InspectedActivity struct {
	// OK, Banned and RateLimited count each request once, by the response that the client got.
	OK          int64 `json:"ok"`
	Banned      int64 `json:"banned"`
	RateLimited int64 `json:"rateLimited"`
	// Tries counts all responses from sites, including responses to retries and to the gateway's
	// own test requests (see Controls). BannedShare and RateLimitedShare are fractions of Tries,
	// from 0 to 1.
	Tries            int64   `json:"tries"`
	BannedShare      float64 `json:"bannedShare"`
	RateLimitedShare float64 `json:"rateLimitedShare"`
	// TriesPerRequest and LatencyMillis are means, and 0 if no request has ended. The latency
	// includes queues, retries and failed requests.
	TriesPerRequest float64 `json:"triesPerRequest"`
	LatencyMillis   int64   `json:"latencyMillis"`
	// FetchMillis is the mean time of the try that gave a request its response, without queues,
	// pauses and earlier tries. It leaves out failed requests, and is 0 if it is unknown.
	FetchMillis int64 `json:"fetchMillis,omitempty"`
	// Rule names a classification rule that has recently identified a response as a ban.
	Rule string `json:"rule,omitempty"`
	// Forbidden is the part of Banned where the site rejected the URL rather than the exit address.
	// ServerErrors is the part of ActivityRow.Failures where the client got a 5xx from the site.
	// Controls counts the control requests, which the gateways send themselves to test whether a
	// site accepts an exit address.
	Forbidden    int64 `json:"forbidden,omitempty"`
	ServerErrors int64 `json:"serverErrors,omitempty"`
	Controls     int64 `json:"controls,omitempty"`
	// UnmirroredRefusals counts the rejected tries in which the site saw the gateway's TLS
	// handshake instead of the client's. See Mirror.
	UnmirroredRefusals int64 `json:"unmirroredRefusals,omitempty"`
}

// UnappliedSite is a Site resource with settings that need inspection.
type UnappliedSite struct {
	Namespace string `json:"namespace"`
	Site      string `json:"site"`
	// Fields names those fields of its spec, such as rateLimit and robots.
	Fields []string `json:"fields"`
	// Passthrough reports that the Site itself turns inspection off.
	Passthrough bool `json:"passthrough,omitempty"`
}

// Rejection counts the inspected tries that failed with the same symptom, including the gateway's
// own test requests.
type Rejection struct {
	// Sign is the symptom: an HTTP status such as 503, the name of a bot challenge or a
	// classification rule, or one of "no connection", "reset" and "timeout".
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

// Activity returns the recent traffic of the token's principal, or of all principals if the token
// has the observer permission. It blocks, and retries transient failures for 10 s. The error is
// *APIError, ErrBadAnswer or the context's error.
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
	if q.Exits {
		query.Set("exits", "true")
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
