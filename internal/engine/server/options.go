package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Defaults of Options.
const (
	DefaultTTL    = 5 * time.Minute
	DefaultMaxTTL = time.Hour
)

// Recorder receives the metrics of requests. Its methods must not block.
type Recorder interface {
	// LeaseRequest is called for every request for a lease. outcome is one of the Outcome
	// constants, waits says whether the request was willing to wait for a proxy, and took is the
	// time until the response was known.
	LeaseRequest(outcome string, waits bool, took time.Duration)
	// NoMatch is called for a request with OutcomeNoMatch. cause is the Cause constant that has
	// excluded most of the proxies that the request could have used.
	NoMatch(cause string)
	// Request is called for every request, with the pattern of its route (or UnmatchedRoute), the
	// status of its response and its duration.
	Request(route string, status int, took time.Duration)
	// HandshakeFailed is called for every failed TLS handshake with a client. reason is one of
	// connlimit.HandshakeReasons.
	HandshakeFailed(reason string)
}

// UnmatchedRoute is the route that metrics show for a request that matches no route.
const UnmatchedRoute = "unmatched"

// These are the causes that keep proxies from being leased.
const (
	// CauseNoProxy means that no proxy matches the namespace and the selector.
	CauseNoProxy = "no_proxy"
	// CauseUnavailable means that the matching proxies are not available to any client. See
	// fleet.Withheld.
	CauseUnavailable = "unavailable"
	CauseAtCapacity  = "at_capacity"
	CauseCooldown    = "cooldown"
)

// The outcomes of a request for a lease.
const (
	OutcomeGranted    = "granted"
	OutcomeNoMatch    = "no_match"
	OutcomeInvalid    = "invalid"
	OutcomeOverloaded = "overloaded"
	OutcomeNotLeader  = "not_leader"
	OutcomeGone       = "client_gone"
)

// Options configure an API. Zero values stand for the defaults.
type Options struct {
	// Token is the bearer token of the default principal. Without Token and without Tokens, the API
	// requires no authentication and gives out no proxy credentials.
	Token string
	// Tokens has the tokens of further principals. It may be nil.
	Tokens Tokens
	// RequireAuth makes New fail when there is no token.
	RequireAuth bool

	// Gateway configures the routes for gateways. Those routes are served only if Gateway has a
	// token and the API requires authentication.
	Gateway GatewayOptions
	// Inspection configures the CA that signs the gateways' intermediate certificates.
	Inspection InspectionOptions
	// Activity records the recent traffic for /v1/activity. It may be nil.
	Activity *usage.Activity
	// Usage records the traffic for the windows of /v1/usage. It may be nil.
	Usage *usage.Store
	// Archive records the long-term usage and its costs. It may be nil.
	Archive *usage.Archive
	// Pace gives gateways their turns to send requests to rate-limited sites. It may be nil.
	Pace *pace.Scheduler
	// Memory has what earlier crawls have learned about sites. It may be nil.
	Memory *sitememory.Memory
	// OnPace is called after a gateway has asked Pace for turns to send requests. It may be nil,
	// and must not block.
	OnPace func()
	// Sites holds the current Site objects. It may be nil.
	Sites *site.Holder
	// Budgets holds the current Budgets and settles the gateways' spending. It may be nil.
	Budgets *budget.Book
	// Objects describes Sites and Budgets as resources. It may be nil, in which case no Sites and
	// Budgets are listed.
	Objects Objects
	// Providers runs the checks of a provider. It may be nil.
	Providers ProviderChecker
	// Fleet holds the snapshots of the Proxies. It is required.
	Fleet *fleet.Store
	// Ledger holds the leases and cooldowns. It is required.
	Ledger Ledger
	// Leading reports whether this replica serves requests. The other replicas respond with
	// not_leader. If Leading is nil, this replica always serves. It must not block.
	Leading func() bool
	// LeadingSince returns when this replica began to lead. If the function is nil, the time at
	// which New was called is used. It must not block.
	LeadingSince func() time.Time
	// CutOffSince returns the end of the leader's last term if the leader is cut off from the
	// Kubernetes API server, and otherwise the zero time. It can be nil, and must not block.
	CutOffSince func() time.Time
	// Unreadable returns the kinds of Kubernetes object that the operator cannot read. It can be
	// nil, and must not block.
	Unreadable func() []client.UnreadableKind
	// Cluster is nil if the installation has no Kubernetes.
	Cluster *Cluster
	// WithoutPools says that the installation cannot have pools or providers, as with epx serve.
	WithoutPools bool
	// ClockLead returns how far the operator's clock is ahead of the Kubernetes API server's, or 0
	// if they roughly agree. It can be nil, and must not block.
	ClockLead func() time.Duration
	// Metrics receives the metrics of requests. It may be nil.
	Metrics Recorder
	Log     logr.Logger
	// Clock is required.
	Clock clock.PassiveClock

	// TTL is the duration of a lease whose request names no duration. It must be whole seconds.
	TTL time.Duration
	// MaxTTL is the longest lease duration that a request may ask for. It must be whole seconds.
	MaxTTL time.Duration
	// Prefer says how a proxy is chosen if the lease request has no preference. The default is
	// lease.PreferLatency.
	Prefer lease.Prefer

	// Limits apply to each listener. The handlers also use two of the limits, even without a
	// listener. MaxConnections bounds the requests in progress, which the principals share.
	// WriteTimeout bounds the writing of a list, or of a lease after a wait.
	listener.Limits
}

func (o *Options) complete() error {
	if o.Fleet == nil || o.Ledger == nil || o.Clock == nil {
		return errors.New("discovery: Fleet, Ledger and Clock are required")
	}
	if err := o.CheckTokens(); err != nil {
		return err
	}
	if o.Pace == nil {
		o.Pace = &pace.Scheduler{}
	}
	if o.Memory == nil {
		o.Memory = &sitememory.Memory{}
	}
	if o.OnPace == nil {
		o.OnPace = func() {}
	}
	if o.Usage == nil {
		o.Usage = usage.New(o.Clock)
	}
	if o.Activity == nil {
		o.Activity = usage.NewActivity(o.Clock)
	}

	if o.Archive == nil {
		o.Archive = usage.NewArchive(o.Clock, o.Log)
		o.Archive.Loaded()
	}

	o.TTL = cmp.Or(o.TTL, DefaultTTL)
	o.MaxTTL = cmp.Or(o.MaxTTL, DefaultMaxTTL)
	o.Prefer = cmp.Or(o.Prefer, lease.PreferLatency)
	switch {
	case o.TTL < time.Second || o.TTL > o.MaxTTL || o.TTL%time.Second != 0 || o.MaxTTL%time.Second != 0:
		return fmt.Errorf("discovery: the default lease TTL %v must be at least 1s and at most the maximum %v, in whole seconds",
			o.TTL, o.MaxTTL)
	case !o.Prefer.Valid():
		return fmt.Errorf("discovery: unknown lease preference %q", o.Prefer)
	}

	if err := o.Limits.Complete(); err != nil {
		return err
	}
	if o.Leading == nil {
		o.Leading = func() bool { return true }
	}
	if o.Unreadable == nil {
		o.Unreadable = func() []client.UnreadableKind { return nil }
	}
	if o.ClockLead == nil {
		o.ClockLead = func() time.Duration { return 0 }
	}
	if o.CutOffSince == nil {
		o.CutOffSince = func() time.Time { return time.Time{} }
	}

	if o.LeadingSince == nil {
		started := o.Clock.Now()
		o.LeadingSince = func() time.Time { return started }
	}

	if o.Gateway.Working == nil {
		o.Gateway.Working = func(types.NamespacedName) {}
	}
	if o.Metrics == nil {
		o.Metrics = discard{}
	}
	if o.Log.GetSink() == nil {
		o.Log = logr.Discard()
	}
	return nil
}

type discard struct{}

func (discard) LeaseRequest(string, bool, time.Duration) {}
func (discard) NoMatch(string)                           {}
func (discard) Request(string, int, time.Duration)       {}
func (discard) HandshakeFailed(string)                   {}

// CheckTokens returns the error that New would return for the tokens and for RequireAuth.
func (o *Options) CheckTokens() error {
	if o.Token == "" && o.Tokens == nil && o.RequireAuth {
		return errors.New("discovery: authentication is required but no token is set (DISCOVERY_TOKEN or --token-file)")
	}
	if strings.ContainsFunc(o.Token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return errors.New("discovery: the token may hold only visible ASCII characters (does it end in a newline?)")
	}
	return o.Gateway.check(o.Token)
}

func (o *Options) isCutOff() bool { return !o.CutOffSince().IsZero() }
