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
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// Defaults of Options.
const (
	DefaultTTL    = 5 * time.Minute
	DefaultMaxTTL = time.Hour
)

// Recorder takes in what metrics show of requests. Its methods must not block.
type Recorder interface {
	// LeaseRequest is told of every request for a lease: how it ended, one of the Outcome constants, whether it was ready to
	// wait for a proxy, and how long it took until the answer was known.
	LeaseRequest(outcome string, waits bool, took time.Duration)
	// NoMatch is told what kept most of the proxies back that a request with OutcomeNoMatch would have had: one of the Cause
	// constants.
	NoMatch(cause string)
	// Request is told of every request: the pattern of its route, UnmatchedRoute where there is none, the status of its
	// answer and how long it took.
	Request(route string, status int, took time.Duration)
	// HandshakeFailed is told of every client with which TLS does not come about: one of connlimit.HandshakeReasons.
	HandshakeFailed(reason string)
}

// UnmatchedRoute stands for a request that no route is for.
const UnmatchedRoute = "unmatched"

// What keeps proxies from being leased.
const (
	// CauseNoProxy: no proxy matches namespace and selector.
	CauseNoProxy = "no_proxy"
	// CauseUnavailable: they are offered to nobody, see fleet.Withheld.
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
	// Token is what clients send as bearer to be the default principal; without it and without Tokens the API is open and
	// gives out no credentials.
	Token string
	// Tokens are further principals; it may be nil.
	Tokens Tokens
	// RequireAuth makes New fail when there is no token.
	RequireAuth bool

	// Gateway configures what gateways need. They are served only if it has a token and the API is not open.
	Gateway GatewayOptions
	// Inspection configures the CA that signs the gateways' intermediates.
	Inspection InspectionOptions
	// Activity records the recent traffic for /v1/activity. It may be nil.
	Activity *usage.Activity
	// Usage records the traffic for the windows of /v1/usage. It may be nil.
	Usage *usage.Store
	// Archive records the long-term usage and its costs. It may be nil.
	Archive *usage.Archive
	// Pace gives out the turns for paced sites. It may be nil.
	Pace *pace.Scheduler
	// OnPace is called after a gateway has asked for turns. It may be nil, and must not block.
	OnPace func()
	// Sites may be nil.
	Sites *site.Holder
	// Budgets may be nil.
	Budgets *budget.Book
	// Objects may be nil, in which case no Sites and Budgets are listed.
	Objects Objects
	// Providers may be nil.
	Providers ProviderChecker
	// Fleet holds the snapshots of the Proxies. It is required.
	Fleet *fleet.Store
	// Ledger holds the leases and cooldowns. It is required.
	Ledger Ledger
	// Leading says whether this replica serves; the others answer not_leader. nil for always. It must not block.
	Leading func() bool
	// LeadingSince returns when this replica began to lead. If it is nil, that is the time of New. It must not block.
	LeadingSince func() time.Time
	// CutOffSince returns since when the leader is cut off from the API server, or the zero time. It can be nil, and must not block.
	CutOffSince func() time.Time
	// Unreadable returns the kinds of object that cannot be read. It can be nil, and must not block.
	Unreadable func() []UnreadableKind
	// Metrics may be nil.
	Metrics Recorder
	Log     logr.Logger
	// Clock is required.
	Clock clock.PassiveClock

	// TTL is the duration of a lease whose request names no duration. It must be whole seconds.
	TTL time.Duration
	// MaxTTL is the longest lease duration that a request may ask for. It must be whole seconds.
	MaxTTL time.Duration
	// Prefer decides when the request does not; lease.PreferLatency when empty.
	Prefer lease.Prefer

	// Limits apply to each listener. The handlers also use two of them, even without a listener: principals share
	// MaxConnections requests in progress, and WriteTimeout bounds the writing of a list, or of a lease after a wait.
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
		return fmt.Errorf("discovery: the default lease TTL %v must be at least 1s and at most the maximum %v, in whole seconds", o.TTL, o.MaxTTL)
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
		o.Unreadable = func() []UnreadableKind { return nil }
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
