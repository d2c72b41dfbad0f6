// Package compare is epx doctor --compare. Sample chooses a few exits of each group, a Fetcher asks
// for one URL through each of them, and Decide says how the site blocks.
package compare

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Finding says how a site treats a URL. Scripts depend on the values.
type Finding string

// The findings. A single Group never has BlocksEveryone.
const (
	Works           Finding = "works"
	BlocksSomeExits Finding = "blocks_some_exits"
	BlocksGroup     Finding = "blocks_group"
	BlocksEveryone  Finding = "blocks_everyone"
	ForbidsURL      Finding = "forbids_url"
	RateLimited     Finding = "rate_limited"
	BlocksHandshake Finding = "blocks_handshake"
	// NoPage means a redirect or an error status that no rule recognizes, which may be a block.
	NoPage Finding = "no_page"
	// InCooldown means that the URL is served, but that the crawl cannot use some of the exits
	// because of earlier bans.
	InCooldown Finding = "in_cooldown"
	// NoResponse means that no request got a response that says anything about blocks.
	NoResponse Finding = "no_response"
)

// The results that a Response can have besides those of a Site's rules.
const (
	// Failed is an error of the gateway, a proxy or the connection, or a server error that no rule
	// matches.
	Failed site.Result = "failed"
	// Unknown is an uninspected response to which a rule may apply that epx cannot read.
	Unknown site.Result = "unknown"
)

// Report is a whole comparison, and the form of its JSON.
type Report struct {
	// URL has no query and no credentials.
	URL     string  `json:"url"`
	Finding Finding `json:"finding"`
	Message string  `json:"message"`
	// Rules are those that have matched a response to the URL.
	Rules  []string `json:"rules"`
	Next   Step     `json:"next"`
	Notes  []string `json:"notes"`
	Groups []Group  `json:"groups"`
}

// Step is what to do next.
type Step struct {
	Text string `json:"text"`
	// Command is a program and its arguments.
	Command []string `json:"command"`
}

func step(text string, command ...string) Step { return Step{Text: text, Command: command} }

// Group is a pool, an imported source or a single proxy.
type Group struct {
	Namespace string `json:"namespace"`
	// ID is pool/NAME, source/NAME or proxy/NAME.
	ID   string `json:"group"`
	Tier int    `json:"tier"`
	// Metered says that one of the Exits has a price per GB or per request.
	Metered bool `json:"metered"`
	// Site names the Site that governs the host in the namespace, if epx can read it.
	Site string `json:"site,omitempty"`
	// Blocked says that a gateway had already found that the site blocks the group.
	Blocked bool `json:"blockedInGateway"`
	// LearnedRate is the rate per exit that the operator has learned from the site's rate limits,
	// if any.
	LearnedRate string  `json:"learnedPerExit,omitempty"`
	Finding     Finding `json:"finding"`
	// Burst is nil unless one was sent, and Scope is what it has shown about the rate limit, if
	// anything.
	Burst *Burst `json:"burst,omitempty"`
	Scope Scope  `json:"limitScope,omitempty"`
	// Reason explains NoResponse.
	Reason string `json:"reason,omitempty"`
	Exits  []Exit `json:"exits"`

	// spec is nil without a Site.
	spec *site.Spec
	// unavailable says why there are no Exits.
	unavailable string
}

// Exit has the responses through one proxy. Each request through a rotating proxy has an ID of its own.
type Exit struct {
	// Proxy is the name within the group's namespace.
	Proxy   string `json:"proxy"`
	Address string `json:"exitAddress,omitempty"`
	// Banned says that it already had a cooldown for a ban by the site.
	Banned bool `json:"inCooldown"`
	// A response is zero if its request was not sent. Control is for another URL of the site.
	Inspected   Response `json:"inspected,omitzero"`
	Uninspected Response `json:"uninspected,omitzero"`
	Control     Response `json:"control,omitzero"`
	// Mirrored is inspected, but with epx's own handshake and HTTP/2. It is sent only if inspection
	// alone seems to be refused.
	Mirrored Response `json:"mirrored,omitzero"`
}

// Response is the end of one request.
type Response struct {
	Result site.Result `json:"result"`
	// Status is the site's, and 0 without a response from it.
	Status int    `json:"status,omitempty"`
	Rule   string `json:"rule,omitempty"`
	// Bytes is the size of the body after decoding, as far as it was read. Partial says that the
	// body has more.
	Bytes   int    `json:"bytes,omitempty"`
	Partial bool   `json:"partial,omitempty"`
	Title   string `json:"title,omitempty"`
	// Error is the code of the gateway or a proxy, and Message explains Failed.
	Error   string `json:"error,omitempty"`
	Message string `json:"message,omitempty"`
}

// controlPath returns the page that shows whether an exit or only the URL is blocked.
func (g *Group) controlPath() string {
	if g.spec == nil || g.spec.ControlPath == "" {
		return "/"
	}
	return g.spec.ControlPath
}

// mirrors reports whether the Site makes every inspected request a mirrored one.
func (g *Group) mirrors() bool { return g.spec != nil && g.spec.Mirror }

// responses returns those to the URL itself, including the zero ones.
func (g *Group) responses() (all []Response) {
	for _, e := range g.Exits {
		all = append(all, e.Uninspected, e.Inspected)
	}
	return all
}
