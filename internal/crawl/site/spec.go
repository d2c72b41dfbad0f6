// Package site holds what the operator and the gateways know about crawled sites: which Site
// governs a host, and what a response means. It does no I/O and imports no Kubernetes package.
package site

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// DefaultMaxTries is how many times a request may be sent if its host has no Site, or if the Site
// sets no limit.
const DefaultMaxTries = 4

// MaxRules is how many rules a Site can have.
const MaxRules = 32

// BodyLimit is how many bytes of a body the rules read, after decoding.
const BodyLimit = 64 << 10

// AnyHost in Spec.Hosts stands for every host that no other Site of the namespace names. Each such
// host keeps its own state, and does not share it with the others.
const AnyHost = "*"

// Spec is a Site in the form that gateways receive. It does not change once it is shared.
type Spec struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// HostsWithHeader, unless it is nil, groups all hosts whose responses have that header field
	// into one hosting platform. A Site with HostsWithHeader sets no other field.
	HostsWithHeader *HeaderMatch `json:"hostsWithHeader,omitzero"`
	// Hosts are canonical host names or addresses, or AnyHost.
	Hosts  []string       `json:"hosts"`
	Rules  []Rule         `json:"rules,omitempty"`
	Expect []ExpectedText `json:"expect,omitempty"`
	// CooldownSeconds is how long a ban lasts. 0 selects the operator's default.
	CooldownSeconds int64 `json:"cooldownSeconds,omitzero"`
	// MaxTries is how many times a request may be sent. 0 selects DefaultMaxTries.
	MaxTries    int       `json:"maxTries,omitzero"`
	ControlPath string    `json:"controlPath,omitzero"`
	Passthrough bool      `json:"passthrough,omitzero"`
	Mirror      bool      `json:"mirror,omitzero"`
	RateLimit   RateLimit `json:"rateLimit,omitzero"`
	// BarredTiers are the proxy tiers above the Site's maxTier, which its requests may not use.
	BarredTiers policy.Tiers `json:"barredTiers,omitzero"`
	// RepeatablePosts lists the POST requests that may be sent again, as prefixes of the path with
	// its query.
	RepeatablePosts []string   `json:"repeatablePosts,omitempty"`
	Refuse          []Resource `json:"refuse,omitempty"`
	// Robots is the user agent name whose rules in robots.txt are obeyed. It is empty if robots.txt
	// is not obeyed.
	Robots string `json:"robots,omitzero"`
	// Streaming says that the gateway neither buffers a response body until it is complete nor
	// resumes a broken one, and that it starts no second try in parallel with a slow one.
	Streaming bool `json:"streaming,omitzero"`
	// NoLearning says that a rejection leads only to a retry, and to a pause if the response states
	// how long to wait.
	NoLearning bool `json:"noLearning,omitzero"`
	// UnverifiedHosts are the entries of Hosts to which insecureSkipVerify applies.
	UnverifiedHosts []string `json:"unverifiedHosts,omitempty"`
}

// Cooldown returns how long a ban lasts, or 0 for the operator's default.
func (s *Spec) Cooldown() time.Duration { return time.Duration(s.CooldownSeconds) * time.Second }

// Rule gives a result to the responses that it matches.
type Rule struct {
	Match  Match  `json:"match"`
	Result Result `json:"result"`
}

// Match selects responses. All conditions that are set must hold.
type Match struct {
	Status       []int        `json:"status,omitempty"`
	PathPrefix   string       `json:"pathPrefix,omitzero"`
	Header       *HeaderMatch `json:"header,omitzero"`
	BodyContains string       `json:"bodyContains,omitzero"`
}

// HeaderMatch selects responses that have a header field whose value contains a text. An empty text
// matches every value.
type HeaderMatch struct {
	Name     string `json:"name"`
	Contains string `json:"contains,omitzero"`
}

// Result says whether a response is fine, a ban or a rate limit.
type Result string

// These are the results that a response can have.
const (
	OK          Result = "ok"
	Banned      Result = "banned"
	RateLimited Result = "rate_limited"
)
