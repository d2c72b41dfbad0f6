package server

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// proxyView is a proxy as clients see it. Fields without a value are left out.
type proxyView struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	URL       string `json:"url,omitzero"`
	// Scheme is left out for http.
	Scheme     string     `json:"scheme,omitzero"`
	IP         string     `json:"ip,omitzero"`
	Port       int32      `json:"port,omitzero"`
	Provider   string     `json:"provider,omitzero"`
	Mode       string     `json:"mode"`
	Attributes attributes `json:"attributes"`
	Phase      string     `json:"phase"`
	// Healthy says that the last verdict is Healthy, and is about the current instance, address and
	// credentials.
	Healthy         bool   `json:"healthy"`
	LatencyMillis   *int64 `json:"latencyMillis,omitzero"`
	ExitAddress     string `json:"exitAddress,omitzero"`
	ObservedCountry string `json:"observedCountry,omitzero"`
	ActiveLeases    int    `json:"activeLeases"`
	// MaxConcurrentLeases is left out when there is no bound.
	MaxConcurrentLeases int32 `json:"maxConcurrentLeases,omitzero"`
	Cordoned            bool  `json:"cordoned"`
	// Rotating is left out for a proxy with one exit.
	Rotating *rotatingView `json:"rotating,omitzero"`
	Tier     policy.Tier   `json:"tier,omitzero"`
	Price    priceView     `json:"price,omitzero"`
	// Only the routes under /v1/proxies set the fields from here on.
	Unavailable     string `json:"unavailable,omitzero"`
	Exhausted       string `json:"exhausted,omitzero"`
	Failure         string `json:"failure,omitzero"`
	FailureReason   string `json:"failureReason,omitzero"`
	OpenConnections int    `json:"openConnections,omitzero"`
	Group           string `json:"group,omitzero"`
}

// priceView is the price of a proxy, with amounts that are encoded as decimal strings. An amount of
// 0 is left out.
type priceView struct {
	PerGB      money.Amount `json:"perGB,omitzero"`
	PerHour    money.Amount `json:"perHour,omitzero"`
	PerRequest money.Amount `json:"perRequest,omitzero"`
}

type rotatingView struct {
	Choices  choices `json:"choices"`
	Sessions bool    `json:"sessions"`
}

// choices are the selector values that a rotating proxy offers. They are encoded sorted by key, so
// that a list's entity tag stays the same.
type choices map[string][]string

// MarshalJSONTo implements json.MarshalerTo.
func (c choices) MarshalJSONTo(e *jsontext.Encoder) error {
	return json.MarshalEncode(e, map[string][]string(c), json.Deterministic(true))
}

func healthy(p *fleet.Proxy) bool {
	return p.Verdict.Health == fleet.Healthy && p.Verdict.Subject == p.Subject()
}

// listedProxy is viewProxy with the further fields of the routes under /v1/proxies.
func listedProxy(p *fleet.Proxy, live, open int) proxyView {
	v := viewProxy(p, live)
	v.Unavailable, v.OpenConnections = string(p.Withheld()), open
	v.Exhausted = p.Exhausted()
	failure := p.Failure()
	v.Failure = failure.Message
	v.FailureReason = failure.Reason
	if group := p.Group(); group.Kind != fleet.GroupProxy {
		v.Group = group.ID()
	}
	return v
}

func viewProxy(p *fleet.Proxy, live int) proxyView {
	v := proxyView{
		Namespace: p.Key.Namespace, Name: p.Key.Name,
		Provider: p.Provider, Mode: string(p.Mode), Attributes: p.Attributes, Phase: string(p.CurrentPhase()),
		Healthy: healthy(p), ExitAddress: p.Exit(), ObservedCountry: p.ObservedCountry(),
		ActiveLeases: live, MaxConcurrentLeases: p.Cap, Cordoned: p.Cordoned, Tier: p.Tier, Price: priceView(p.Price),
	}
	if p.Endpoint.Host != "" && p.Endpoint.Port != 0 {
		v.URL, v.IP, v.Port = p.Endpoint.URL(), p.Endpoint.Host, p.Endpoint.Port
	}
	if p.Endpoint.Scheme != proxyspec.HTTP {
		v.Scheme = p.Endpoint.Scheme
	}
	if spec := p.Rotating; spec != nil {
		v.Rotating = &rotatingView{Choices: choices(spec.Choices), Sessions: spec.KeepsSessions()}
	}

	if p.Latency() > 0 && p.Verdict.Subject == p.Subject() {
		millis := p.Latency().Milliseconds()
		v.LatencyMillis = &millis
	}
	return v
}

// leaseView is a lease as its holder sees it.
type leaseView struct {
	LeaseID string      `json:"leaseID"`
	Proxy   leasedProxy `json:"proxy"`
	Target  string      `json:"target,omitzero"`
	Session string      `json:"session,omitzero"`
	// Exit names the exit of a rotating proxy.
	Exit string `json:"exit,omitzero"`
	// ExpiresAt is rounded down to the millisecond, so that a client never considers an expired
	// lease valid.
	ExpiresAt  string `json:"expiresAt"`
	TTLSeconds int64  `json:"ttlSeconds"`
	Epoch      string `json:"epoch"`
}

type leasedProxy struct {
	proxyView
	Auth        *authView `json:"auth,omitzero"`
	Certificate string    `json:"certificate,omitzero"`
}

type authView struct {
	Username string `json:"username"`
	Password string `json:"password"`
}

func (s *leaseRoutes) viewLease(l lease.Lease) *leaseView {
	v := &leaseView{
		LeaseID: l.ID, Target: l.Target, Session: l.Session, Proxy: leasedProxy{proxyView: viewProxy(l.Proxy, l.Live)},
		ExpiresAt: timestamp(l.ExpiresAt), TTLSeconds: max(1, int64(l.TTL/time.Second)), Epoch: s.o.Ledger.Epoch(),
	}
	v.Proxy.Certificate = l.Proxy.Endpoint.Certificate
	via := l.Proxy.Endpoint.Upstream(nil, l.Proxy.Credentials, false)
	if spec := l.Proxy.Rotating; spec != nil && l.Exit != nil {
		via = spec.Finish(via, l.Exit.Exit)
		v.Exit = l.Exit.Name
		v.Proxy.URL = via.String()
		v.Proxy.Port = int32(via.Port)
	}

	if l.Proxy.Credentials != nil && s.auth.required() {
		v.Proxy.Auth = &authView{Username: via.Username, Password: via.Password}
	}
	return v
}

// timestamp formats t as RFC 3339 in UTC, truncated to milliseconds.
func timestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z07:00") }

// attributes are the attributes of a proxy. They are encoded sorted by key, and as {} if there are none.
type attributes map[string]string

// MarshalJSONTo encodes the attributes without reflection. With reflection they would cost twice as
// much as the rest of a proxy.
func (a attributes) MarshalJSONTo(e *jsontext.Encoder) error {
	keys := make([]string, 0, maxSelector)
	for key := range a {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	err := e.WriteToken(jsontext.BeginObject)
	for _, key := range keys {
		err = cmp.Or(err, e.WriteToken(jsontext.String(key)), e.WriteToken(jsontext.String(a[key])))
	}
	return cmp.Or(err, e.WriteToken(jsontext.EndObject))
}
