package client

import (
	"context"
)

// SiteFinding is a gateway's diagnosis of a crawled site, for example that the site is down or bans
// proxies.
type SiteFinding struct {
	Namespace string `json:"namespace"`
	// Target is one host of the site.
	Target string `json:"target"`
	// Conclusion is the diagnosis. The values down, silent, failing and testing describe the site's
	// current state. The values recovered, limits, bans, firewalls, forbids, dead_links, errs, no_control,
	// rejects_client and clients_leave describe what happened in the last few minutes. The value never_served
	// stands for all hosts that were given up in one principal's broad crawl, and Target is an example. The
	// value unknown_page warns of a probable block that counts as a page, and rule_matches_all of a
	// Site's rule that lets no page pass. The value needs_session says that a cookie of a browser
	// without a session has gone through several exits, and split_login that the requests of a login
	// without a session have reached several gateways. The value shared_limit says that many hosts of no
	// known platform have rejected an exit together, and Target is an example. The value rejects_ca says
	// that clients keep rejecting the CA of inspection. Later releases may add values.
	Conclusion string `json:"conclusion"`
	// Unsure reports that the evidence also fits another cause, so Conclusion is only the likeliest
	// one.
	Unsure bool `json:"unsure,omitempty"`
	// Sign is the symptom that led to the conclusion, such as an HTTP status. See Rejection.Sign.
	Sign string `json:"sign,omitempty"`
	// Seconds is how long the conclusion has applied. For recovered, it is how long ago the site
	// came back.
	Seconds     float64 `json:"seconds"`
	PausedExits int     `json:"pausedExits,omitempty"`
	// EndsInSeconds is how long it is until the end that the site has stated for its limit. It is 0
	// if the site has stated none.
	EndsInSeconds float64 `json:"endsInSeconds,omitempty"`
	// Login reports that the limit applies to a client's cookies or authorization, so more proxies
	// do not help.
	Login bool `json:"login,omitempty"`
	// ForbiddenPath is set if the only evidence is a run of refused URLs, which may simply be
	// forbidden. It is the prefix of their paths, as epx create site --forbidden-path takes it.
	ForbiddenPath string `json:"forbiddenPath,omitempty"`
	// Site names the Site resource whose rules apply to Target. It is empty if there is none, or
	// only the one for every other host.
	Site string `json:"site,omitempty"`
	// AnyHostSite names the Site resource for every other host, if its rules apply to Target.
	AnyHostSite string `json:"anyHostSite,omitempty"`
	// Section is set if the finding applies only to a part of the site. See PacedTarget.Section.
	Section string `json:"section,omitempty"`
	// Platform is set if the finding applies to all hosts of a platform, of which Target is an
	// example. It is Shopify, or the name of a Site resource with hostsWithHeader.
	Platform string `json:"platform,omitempty"`
	// Header is a header field that the pages of shared_limit have, as NAME or NAME:VALUE. A
	// crawled site has written it.
	Header string `json:"header,omitempty"`
	// Hosts counts the hosts of never_served, of shared_limit or of a Platform. With several
	// gateways, it is the highest count of one gateway.
	Hosts int `json:"hosts,omitempty"`
	// TimeoutSeconds is the time after which the clients of clients_leave have left the queue.
	// Either a timeout of EnoughTimeoutSeconds or at most EnoughConnections connections would work.
	// Each is 0 if it is unknown.
	TimeoutSeconds       float64 `json:"timeoutSeconds,omitempty"`
	EnoughTimeoutSeconds float64 `json:"enoughTimeoutSeconds,omitempty"`
	EnoughConnections    int     `json:"enoughConnections,omitempty"`
	// Responses counts the responses of unknown_page or rule_matches_all.
	Responses int `json:"responses,omitempty"`
	// Title is the title of an unknown_page. The crawled site has written it, so escape it before
	// you show it.
	Title string `json:"title,omitempty"`
	// Redirect reports that the unknown_page is a redirect.
	Redirect bool `json:"redirect,omitempty"`
	// RuleText is a part of the unknown_page's body, or of a redirect's Location, by which a rule
	// can recognize it. It can be empty.
	RuleText string `json:"ruleText,omitempty"`
}

// WaitingRequests counts the requests for one host that gateways are holding back for the same
// cause. Requests that are queued by a rate limit are counted in PacedTarget instead.
type WaitingRequests struct {
	Target string `json:"target"`
	// Cause is what the requests are waiting for: pause (the end of a backoff or of a test
	// request), exit (an available proxy), budget (an allowance from a Budget resource) or operator
	// (the operator to be reachable again). Later releases may add values.
	Cause    string `json:"cause"`
	Requests int64  `json:"requests"`
	// WaitSeconds is how long the oldest request has waited.
	WaitSeconds float64 `json:"waitSeconds"`
}

// ProxyFinding is what the gateways' recent traffic has shown about a proxy. A proxy can have
// several findings with different traits.
type ProxyFinding struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// Address is the proxy's host:port. It is empty while the proxy has no endpoint.
	Address string `json:"address,omitempty"`
	// Trait is slow, flaky (tries fail although the site works), forging (the proxy has shown a
	// false certificate for a site) or rotating (each connection gets a new address, although the
	// proxy is not declared as rotating). Later releases may add values.
	Trait string `json:"trait"`
	// Tries counts the recent tries of a flaky proxy, and Failures those that have failed.
	Tries    int `json:"tries,omitempty"`
	Failures int `json:"failures,omitempty"`
	// LastError names the last of those failures, such as "status 502" or "no response".
	LastError string `json:"lastError,omitempty"`
}

// SiteStatus is the gateways' report on sites that are failing or blocking requests, and on unusual
// proxies. Each list has at most 1,000 entries.
type SiteStatus struct {
	// Findings has never_served and shared_limit first, and is then sorted by target. Waiting has
	// the longest wait first.
	Findings []SiteFinding     `json:"findings"`
	Waiting  []WaitingRequests `json:"waiting"`
	// ProxyFindings covers the proxies that the token can access, including those that only other
	// principals have used. It is sorted by trait, namespace and name.
	ProxyFindings []ProxyFinding `json:"proxyFindings"`
	// SessionMoves counts how often a session has moved to another exit since the operator started,
	// by the causes of RecentRequest.Moved.
	SessionMoves map[string]int64 `json:"sessionMoves,omitempty"`
}

// SiteStatus returns the findings and the waiting requests. Data of other principals is included
// only if the token has the observer permission. It blocks, and retries transient failures for 10
// s. The error is *APIError, ErrBadAnswer or the context's error.
func (c *Client) SiteStatus(ctx context.Context) (SiteStatus, error) {
	var s SiteStatus
	if err := c.get(ctx, "/v1/status", &s); err != nil {
		return SiteStatus{}, err
	}
	return s, nil
}
