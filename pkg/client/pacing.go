package client

import (
	"context"
	"net/url"
)

// PacedTarget has the current rates and queue of one host in one namespace. The hosts of one Site share them.
type PacedTarget struct {
	Target    string `json:"target"`
	Namespace string `json:"namespace"`
	// Site is empty if no Site governs the host.
	Site string `json:"site,omitempty"`
	// Total and PerExit are the stated rates, such as 20/s, and LearnedPerExit is the learned one. Each is empty if there is none.
	Total          string `json:"total,omitempty"`
	PerExit        string `json:"perExit,omitempty"`
	LearnedPerExit string `json:"learnedPerExit,omitempty"`
	// CrawlDelaySeconds is the Crawl-delay of the host's robots.txt, or 0 unless it is obeyed and stricter than Total. It is not shared.
	CrawlDelaySeconds float64 `json:"crawlDelaySeconds,omitempty"`
	// Waiting counts the requests that wait for their turn, and WaitSeconds is for how long the first has waited.
	Waiting     int64   `json:"waiting"`
	WaitSeconds float64 `json:"waitSeconds"`
}

// PacedTargets returns the targets of the last hour that have a learned rate or have had paced requests in the last minute, sorted by
// target. Only an observer sees the targets and queues of other principals. It blocks while it fetches the pages of the usage.
// Errors: *APIError, ErrBadAnswer, ctx's.
func (c *Client) PacedTargets(ctx context.Context) ([]PacedTarget, error) {
	type entry struct {
		Key    string        `json:"key"`
		Pacing []PacedTarget `json:"pacing"`
	}
	var all []PacedTarget
	for e, err := range entries(ctx, c, "usage", maxPageSize, url.Values{"by": {string(UsageByTarget)}}, func(e entry) (entry, error) { return e, nil }) {
		if err != nil {
			return nil, err
		}
		for _, p := range e.Pacing {
			p.Target = e.Key
			all = append(all, p)
		}
	}
	return all, nil
}
