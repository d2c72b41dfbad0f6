package client

import (
	"context"
	"errors"
)

// SiteFinding is what a gateway has concluded about a site.
type SiteFinding struct {
	Namespace string `json:"namespace"`
	// Target is one host of the site.
	Target string `json:"target"`
	// Conclusion is down, failing or testing for what holds now, and recovered, limits, bans, firewalls, forbids, errs or rejects_client for
	// what was seen in the last minutes. Later releases may add others.
	Conclusion string `json:"conclusion"`
	// Sign is how the site shows it, as in Rejection.
	Sign string `json:"sign,omitempty"`
	// Seconds is for how long it has been so. For recovered, it is how long ago the site came back.
	Seconds     float64 `json:"seconds"`
	PausedExits int     `json:"pausedExits,omitempty"`
}

// WaitingRequests counts the requests for one host that wait for the same thing. Those that wait for their turn are in PacedTarget.
type WaitingRequests struct {
	Target string `json:"target"`
	// Cause is pause, exit, budget or operator. Later releases may add others.
	Cause    string `json:"cause"`
	Requests int64  `json:"requests"`
	// WaitSeconds is for how long the first has waited.
	WaitSeconds float64 `json:"waitSeconds"`
}

// SiteStatus is what gateways say about sites in trouble. Each list has at most 1,000 entries.
type SiteStatus struct {
	// Findings is sorted by target, and Waiting has the longest wait first.
	Findings []SiteFinding     `json:"findings"`
	Waiting  []WaitingRequests `json:"waiting"`
}

// SiteStatus returns the findings and the waiting requests, and none if the operator or the gateways are too old. Only an observer sees
// those of other principals. It blocks for the request and its retries (10 s). Errors: *APIError, ErrBadAnswer, ctx's.
func (c *Client) SiteStatus(ctx context.Context) (SiteStatus, error) {
	var s SiteStatus
	if err := c.get(ctx, "/v1/status", &s); err != nil && !errors.Is(err, ErrNotFound) {
		return SiteStatus{}, err
	}
	return s, nil
}
