package client

import (
	"context"
	"iter"
	"net/url"
	"strings"
	"time"
)

// Holder sums up the active leases of one principal on one proxy.
type Holder struct {
	Namespace, Name string
	Principal       string
	// Leases counts all of the principal's leases on the proxy, and Sessions counts the leases
	// among them that belong to a session.
	Leases, Sessions int
	// SessionIDs holds the first ten session IDs in alphabetical order.
	SessionIDs []string
}

// Holders returns who holds leases on the proxies that the token may see, sorted by proxy and principal.
// Other principals are included only if the token has the observer permission. The iterator blocks while
// it fetches each page, and stops after the first error: *APIError, ErrBadAnswer or the context's error.
func (c *Client) Holders(ctx context.Context) iter.Seq2[Holder, error] {
	type wire struct {
		Proxy, Principal string
		Leases, Sessions int
		SessionIDs       []string
	}

	return entries(ctx, c, "holders", maxPageSize, nil, func(w wire) (Holder, error) {
		namespace, name, ok := strings.Cut(w.Proxy, "/")
		if !ok {
			return Holder{}, wrong("holders[].proxy", "is not namespace/name")
		}

		return Holder{
			Namespace:  namespace,
			Name:       name,
			Principal:  w.Principal,
			Leases:     w.Leases,
			Sessions:   w.Sessions,
			SessionIDs: w.SessionIDs,
		}, nil
	})
}

// UsageStep is the usage in one interval of a time series. Its Key is Start in RFC 3339 format.
type UsageStep struct {
	// Start is on the server's clock.
	Start time.Time
	Usage
}

// UsageHistory returns the usage of the last window (1 s to 24 h) as a time series, oldest first
// and without empty steps. proxy is namespace/name, or empty for all proxies. A step lasts 10 s if
// the window is at most an hour and no proxy is named. Otherwise it lasts five minutes within the
// last hour, and an hour before that. The iterator blocks while it fetches each page, and stops
// after the first error: *APIError, ErrBadAnswer or the context's error.
func (c *Client) UsageHistory(ctx context.Context, proxy string, window time.Duration) iter.Seq2[UsageStep, error] {
	query := url.Values{"by": {"time"}, "window": {window.String()}}
	if proxy != "" {
		query.Set("proxy", proxy)
	}
	return c.usageSteps(ctx, query)
}

// TargetHistory is UsageHistory for one host, in its canonical spelling. A step lasts 30 s if the
// window is at most 15 minutes. Otherwise it lasts five minutes within the last hour, and an hour
// before that.
func (c *Client) TargetHistory(ctx context.Context, host string, window time.Duration) iter.Seq2[UsageStep, error] {
	return c.usageSteps(ctx, url.Values{"by": {"time"}, "window": {window.String()}, "target": {host}})
}

func (c *Client) usageSteps(ctx context.Context, query url.Values) iter.Seq2[UsageStep, error] {
	return entries(ctx, c, "usage", maxPageSize, query, func(u Usage) (UsageStep, error) {
		start, err := time.Parse(time.RFC3339, u.Key)
		if err != nil {
			return UsageStep{}, wrong("usage[].key", "is not a time")
		}
		return UsageStep{Start: start, Usage: u}, nil
	})
}
