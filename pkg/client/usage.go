package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// The values of UsageBy that only Client.UsageReport accepts. That method also accepts UsageByPrincipal.
const (
	UsageBySite  UsageBy = "site"
	UsageByGroup UsageBy = "group"
	// UsageByDay has UTC dates such as 2030-01-31 as its keys.
	UsageByDay UsageBy = "day"
	// UsageByHour has times in RFC 3339 as its keys. The operator keeps hours for two days.
	UsageByHour UsageBy = "hour"
)

// UsageReport is the usage of a time range, and what it has cost.
type UsageReport struct {
	// Since and Until are the requested range, rounded outwards to the hourly and daily buckets in
	// which the operator stores usage.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	// Usage is sorted by key.
	Usage []UsageCost `json:"usage"`
}

// UsageCost is the usage of one site, group of proxies, principal, day or hour. The Key of a group is
// namespace/kind/name, where kind is pool, source or proxy. The keys "(idle)" and "(probes)" hold costs
// that no request caused. If there are too many entries, the smallest are combined under "(other)".
type UsageCost struct {
	Usage
	// LatencyMillis adds up how long the requests in Results took until their client got a response.
	LatencyMillis int64 `json:"latencyMillis"`
	// Cost is the sum of TrafficCost, from prices per GB and per request, and HourlyCost, from
	// prices per hour. All are exact decimal numbers.
	Cost        string `json:"cost"`
	TrafficCost string `json:"trafficCost"`
	HourlyCost  string `json:"hourlyCost"`
	// Cache is zero unless the gateway's cache has saved something, or would have.
	Cache UsageCache `json:"cache,omitzero"`
}

// UsageCache says what the gateway's cache has saved. See Cache. The costs are exact decimal
// numbers, and an empty string means 0.
type UsageCache struct {
	// Hits counts the requests that the cache served. Only those that it revalidated are included
	// in Usage.Connections and Usage.Results.
	Hits       int64  `json:"hits"`
	SavedBytes int64  `json:"savedBytes"`
	SavedCost  string `json:"savedCost"`
	// AvoidableBytes and AvoidableCost estimate the paid traffic that the cache would have saved
	// inspected clients which do not use it.
	AvoidableBytes int64  `json:"avoidableBytes"`
	AvoidableCost  string `json:"avoidableCost"`
}

// UsageReport returns the usage from since to until. The operator keeps 35 days, and a zero time
// sets no bound. It blocks for all pages and their retries (10 s each). The error is *APIError,
// ErrBadAnswer or the context's error.
func (c *Client) UsageReport(ctx context.Context, by UsageBy, since, until time.Time) (UsageReport, error) {
	return c.SiteUsageReport(ctx, "", by, since, until)
}

// SiteUsageReport is UsageReport for one key of UsageBySite, or for all if site is empty.
func (c *Client) SiteUsageReport(
	ctx context.Context, site string, by UsageBy, since, until time.Time,
) (UsageReport, error) {
	query := url.Values{
		"by":    {string(by)},
		"since": {since.UTC().Format(time.RFC3339Nano)},
		"limit": {strconv.Itoa(maxPageSize)},
	}
	if !until.IsZero() {
		query.Set("until", until.UTC().Format(time.RFC3339Nano))
	}
	if site != "" {
		query.Set("site", site)
	}

	report := UsageReport{Usage: []UsageCost{}}
	for {
		var page struct {
			UsageReport
			Continue string `json:"continue"`
		}

		a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/usage", query: query}, http.StatusOK)
		if err == nil {
			err = decode(a.body, &page)
		}
		if err != nil {
			return UsageReport{}, err
		}
		if page.Since.IsZero() {
			return UsageReport{}, wrong("since", "is missing")
		}

		report.Since = page.Since
		report.Until = page.Until
		report.Usage = append(report.Usage, page.Usage...)
		switch page.Continue {
		case "":
			return report, nil
		case query.Get("continue"):
			return UsageReport{}, wrong("continue", "repeats the previous page")
		}
		query.Set("continue", page.Continue)
	}
}
