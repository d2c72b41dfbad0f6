package client

import (
	"context"
	"net/url"
)

// PacedTarget describes the gateways' rate limits and request queue for one host in one namespace. All
// hosts of one Site resource share these limits and the queue, unless Section or Platform is set.
type PacedTarget struct {
	// Target is set by the client, because the API lists these limits below their host.
	Target    string `json:"target,omitempty"`
	Namespace string `json:"namespace"`
	// Site is the name of the Site resource that covers the host, or empty if there is none.
	Site string `json:"site,omitempty"`
	// Total and PerExit are the configured rate limits, such as 20/s, for all exit addresses
	// together and for each exit address. LearnedPerExit is the limit that the gateways have
	// inferred from the site's responses. Each is empty if there is no such limit.
	Total          string `json:"total,omitempty"`
	PerExit        string `json:"perExit,omitempty"`
	LearnedPerExit string `json:"learnedPerExit,omitempty"`
	// CrawlDelaySeconds is the Crawl-delay from the host's robots.txt, if that delay is obeyed and
	// is stricter than Total. Otherwise it is 0. It applies to this host only, not to the other
	// hosts of the Site.
	CrawlDelaySeconds float64 `json:"crawlDelaySeconds,omitempty"`
	// Waiting counts the requests that the rate limit has queued, and WaitSeconds is how long the
	// oldest of them has waited.
	Waiting     int64   `json:"waiting"`
	WaitSeconds float64 `json:"waitSeconds"`
	// Section is set if LearnedPerExit and the queue apply only to a part of the site. It is "/" for the
	// whole of Target, or a first path segment such as "/search". A segment that could be a secret is
	// replaced by a hash, as in "/#1a2b3c4d". Configured limits are in the entry without a Section.
	Section string `json:"section,omitempty"`
	// Platform is set if LearnedPerExit and the queue apply to all hosts of a platform. See
	// SiteFinding.Platform.
	Platform string `json:"platform,omitempty"`
}

// PacedTargets returns the targets of the last hour that have a learned rate limit or have had
// requests paced in the last minute, sorted by target. The targets and queues of other principals
// are included only if the token has the observer permission. It blocks while it fetches all pages
// of /v1/usage. The error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) PacedTargets(ctx context.Context) ([]PacedTarget, error) {
	type entry struct {
		Key    string        `json:"key"`
		Pacing []PacedTarget `json:"pacing"`
	}

	var all []PacedTarget
	for e, err := range entries(ctx, c, "usage", maxPageSize,
		url.Values{"by": {string(UsageByTarget)}}, func(e entry) (entry, error) { return e, nil }) {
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
