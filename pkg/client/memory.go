package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// RememberedSite is how a site has treated the crawls of one principal in the last week.
type RememberedSite struct {
	Namespace string `json:"namespace"`
	// Target is one host of the site.
	Target string `json:"target"`
	// RatePerExit is the last rate that rejections have confirmed, such as 114/m. It can be empty.
	RatePerExit string `json:"ratePerExit,omitempty"`
	// Refused has the proxies that the site has refused and not served since, with the oldest first.
	Refused []RefusedProxy `json:"refused,omitempty"`
}

// RefusedProxy is a proxy that a site has refused.
type RefusedProxy struct {
	// Proxy is namespace/name.
	Proxy string `json:"proxy"`
	// Address is the proxy's host and port.
	Address string `json:"address,omitempty"`
	// ExitAddress is the IP address that targets see. It is empty if that is unknown.
	ExitAddress string `json:"exitAddress,omitempty"`
	// At is on the server's clock.
	At time.Time `json:"at"`
}

// Memory returns what up to 1,000 sites have shown since that time, with the latest first. Data of
// other principals is included only if the token has the observer permission. It blocks, and retries
// transient failures for 10 s. The error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) Memory(ctx context.Context, since time.Time) ([]RememberedSite, error) {
	var page struct {
		Sites []RememberedSite `json:"sites"`
	}
	query := url.Values{}
	if !since.IsZero() {
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}

	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/memory", query: query}, http.StatusOK)
	if err != nil {
		return nil, err
	}
	if err := decode(a.body, &page); err != nil {
		return nil, err
	}
	return page.Sites, nil
}
