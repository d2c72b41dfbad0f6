package fleet

import (
	"net"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Endpoint is where clients reach a proxy.
type Endpoint struct {
	Scheme string
	// Host is an address without brackets or a DNS name; empty while there is none.
	Host string
	Port int32
	// Certificate is the only one that a Managed proxy with the scheme https may present, in PEM. It is empty for all others.
	Certificate string
}

// Address returns host:port with brackets where IPv6 needs them.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// URL returns scheme://host:port without credentials.
func (e Endpoint) URL() string { return e.Scheme + "://" + e.Address() }

// Subject is exactly what a verdict speaks of. A verdict about another subject says nothing about this one.
type Subject struct {
	UID                string
	Attempt            int64
	Endpoint           Endpoint
	CredentialRevision string
}

// LeaseKey is what leases and cooldowns belong to: a new instance (or endpoint, for External) starts with neither; a
// rotation of credentials forgets nothing.
type LeaseKey struct {
	UID     string
	Attempt int64
	// Endpoint is set for External proxies alone.
	Endpoint Endpoint
}

// ID returns the key as text.
func (k LeaseKey) ID() string {
	if k.Endpoint.Host != "" {
		return k.UID + "/" + k.Endpoint.URL()
	}
	return k.UID + "/" + strconv.FormatInt(k.Attempt, 10)
}

// Health is the outcome of probing.
type Health uint8

// The outcomes. HealthUnknown: not probed yet.
const (
	HealthUnknown Health = iota
	Healthy
	Unhealthy
)

// Symptom is how the probe of a Managed proxy has failed, as far as that points to a cause.
type Symptom uint8

// The symptoms.
const (
	// SymptomNone is that of a success, of an External proxy, and of a verdict that was restored from the status.
	SymptomNone Symptom = iota
	SymptomOther
	SymptomNoAnswer
	SymptomRefused
	SymptomCertificate
	SymptomNoTLS
	SymptomCredentials
	SymptomForbidden
)

// Verdict is what the health engine says of one subject.
type Verdict struct {
	Subject Subject
	Health  Health
	// Held: the proxy's probes fail, but so do most others and what does not need a proxy, so Health is kept as it was.
	Held bool
	// ExitVaries says that Exit is empty because it keeps changing.
	ExitVaries bool
	// Symptom classifies the failure that Message describes.
	Symptom Symptom
	// Reason is one of the reasons of the Healthy condition.
	Reason string
	// Message is deterministic and free of secrets.
	Message string
	// Latency of the last reported successful probe; 0 when there is none.
	Latency time.Duration
	// At is when the probe that led to this report ended.
	At time.Time
	// StandIn is the revision of the credentials from before a rotation, where the verdict is about these and stands in for
	// one about those of Subject; else "".
	StandIn string
	// Exit is the exit address that probes have observed, or "".
	Exit string
	// Country is the code of the country that probes have observed, or "".
	Country string
}

// Withheld says why a proxy is offered to nobody.
type Withheld string

// The reasons for which a proxy is withheld; WithheldNot means that it is offered.
const (
	WithheldNot         Withheld = ""
	WithheldDeleting    Withheld = "deleting"
	WithheldCordoned    Withheld = "cordoned"
	WithheldDraining    Withheld = "draining"
	WithheldUnavailable Withheld = "not provisioned"
	WithheldCredentials Withheld = "credentials unreadable"
	WithheldUnprobed    Withheld = "not probed"
	WithheldUnhealthy   Withheld = "unhealthy"
	WithheldAddress     Withheld = "address claimed by another proxy"
	WithheldGone        Withheld = "instance gone"
)

// WithheldAll returns every reason but WithheldNot.
func WithheldAll() []Withheld {
	return []Withheld{
		WithheldDeleting, WithheldCordoned, WithheldDraining, WithheldUnavailable, WithheldCredentials, WithheldUnprobed, WithheldUnhealthy,
		WithheldAddress, WithheldGone,
	}
}

// Proxy is an immutable snapshot of one Proxy object. Nobody may change it or what it points to.
type Proxy struct {
	Key        types.NamespacedName
	UID        string
	Generation int64
	Mode       v1alpha1.Mode
	Provider   string
	// ProviderID is the ID of the instance in the status. It is "" for an External proxy, and before the first instance.
	ProviderID string
	// Attempt is the attempt number of the instance in the status. It is 0 for an External proxy, and before the first instance.
	Attempt  int64
	Endpoint Endpoint
	// TLS is how the certificate of an https proxy is verified, or nil.
	TLS *v1alpha1.EndpointTLS
	// SiteCA is spec.endpoint.siteCA if it takes effect. Probe.CABundle then includes it.
	SiteCA string
	// ExitAddress is the one that the provider reports; see Exit.
	ExitAddress string
	Attributes  map[string]string
	// Rotating is nil unless the endpoint has many exits.
	Rotating *rotating.Spec
	// Pool names the pool that the proxy belongs to, if any. It comes from a label.
	Pool string
	// Source names the imported list that the proxy belongs to, if any. It comes from a label.
	Source string
	Tier   policy.Tier
	Price  money.Price
	// Cap bounds the leases at one time; 0 for no bound.
	Cap      int32
	Cordoned bool
	Deleting bool
	Draining bool
	// Replacing says that the proxy holds a slot of the rollout budget.
	Replacing bool
	// Recovering says that the proxy holds a slot of the budget for replacing dead instances.
	Recovering bool
	// Provisioned mirrors the condition: the instance is there and is the one on record.
	Provisioned bool
	// Missing is the reason of that condition while a Managed Proxy is not provisioned, empty for the first pass and for all
	// others.
	Missing string
	Phase   v1alpha1.Phase
	// HasNoStatus says that the Proxy is not in a cluster, so that no reconciler sets Phase. See CurrentPhase.
	HasNoStatus bool
	Probe       v1alpha1.Probe
	// DefaultInterval says that the spec states no interval for Probe.
	DefaultInterval bool
	// Credentials are what the proxy asks of clients; nil when the spec names none or they cannot be read.
	Credentials *provider.Credentials
	// Next are the credentials that the spec names by now, while the proxy is still offered with those from before; nil
	// otherwise.
	Next *provider.Credentials
	// CredentialsMissing: the spec names credentials that cannot be read.
	CredentialsMissing bool
	// lastCredentials are those that the spec named before they went missing.
	lastCredentials *provider.Credentials
	// Suspended is the Healthy verdict that the instance had when its credentials went missing. It is nil if there was none, and once
	// there is a new verdict.
	Suspended *Verdict
	// ObservedAt is when the endpoint was last seen to belong to the instance; it decides between two claims.
	ObservedAt time.Time
	// Reported is what the object's status says of its health, for seeding after a restart. Its Subject is another than
	// the current one where the status is older than the spec.
	Reported Verdict
	// Verdict is the engine's, about the current subject; its Health is HealthUnknown when there is none.
	Verdict Verdict
	// recentLatency is what probes have measured since Verdict, or 0. It never reaches the status.
	recentLatency time.Duration
	// lastFailure is nil unless the last probe has failed. It never reaches the status, because every VM fails probes while it boots.
	lastFailure *Failure
	// AddressLost: another Managed Proxy claims the endpoint and was observed later.
	AddressLost bool
	// Gone: the backend told that the instance on record no longer serves at Endpoint. Who answers there now is unknown.
	Gone bool
}

// Subject returns what a verdict about p must speak of.
func (p *Proxy) Subject() Subject {
	s := Subject{UID: p.UID, Attempt: p.Attempt, Endpoint: p.Endpoint}
	if p.Credentials != nil {
		s.CredentialRevision = p.Credentials.Revision
	}
	return s
}

// LeaseKey returns what leases and cooldowns of p belong to.
func (p *Proxy) LeaseKey() LeaseKey {
	if p.Mode == v1alpha1.ModeExternal {
		return LeaseKey{UID: p.UID, Endpoint: p.Endpoint}
	}
	return LeaseKey{UID: p.UID, Attempt: p.Attempt}
}

// CurrentPhase returns Phase, or the phase that a reconciler would give an External proxy with this verdict.
func (p *Proxy) CurrentPhase() v1alpha1.Phase {
	switch {
	case !p.HasNoStatus:
		return p.Phase
	case p.Verdict.Health == Healthy:
		return v1alpha1.PhaseReady
	case p.Verdict.Health == Unhealthy:
		return v1alpha1.PhaseUnhealthy
	}
	return v1alpha1.PhaseProvisioning
}

// Probeable reports whether there is something to probe. A draining or cordoned proxy is; one being deleted is not. Nor is
// one whose instance is gone: the probe and its credentials would go to whoever has the address now.
func (p *Proxy) Probeable() bool {
	return p.Endpoint.Host != "" && p.Endpoint.Port != 0 && !p.Deleting && !p.CredentialsMissing && !p.Gone
}

// OwnsAddress reports whether p has an endpoint and nothing suggests that somebody else answers there now.
func (p *Proxy) OwnsAddress() bool { return p.Endpoint.Host != "" && !p.Gone && !p.AddressLost }

// Withheld says why p is offered to nobody, WithheldNot when it is offered.
func (p *Proxy) Withheld() Withheld {
	switch {
	case p.Deleting:
		return WithheldDeleting
	case p.Draining:
		return WithheldDraining
	case p.Cordoned:
		return WithheldCordoned
	case !p.Provisioned || p.Endpoint.Host == "":
		return WithheldUnavailable
	case p.CredentialsMissing:
		return WithheldCredentials
	case p.Gone:
		return WithheldGone
	case p.AddressLost:
		return WithheldAddress
	case p.Verdict.Subject != p.Subject() || p.Verdict.Health == HealthUnknown:
		return WithheldUnprobed
	case p.Verdict.Health != Healthy:
		return WithheldUnhealthy
	}
	return WithheldNot
}

// Serving reports whether those who already use p can go on: it is offered, or would be if it were not cordoned.
func (p *Proxy) Serving() bool {
	uncordoned := *p
	uncordoned.Cordoned = false
	return uncordoned.Withheld() == WithheldNot
}

// Matches reports whether p has every pair of selector as an attribute, among its choices or as its FallbackCountry.
// An empty selector matches all.
func (p *Proxy) Matches(selector map[string]string) bool {
	return p.Passes(policy.Filter{Selector: selector})
}

// Clears reports whether none of bars applies to p.
func (p *Proxy) Clears(bars policy.Bars) bool {
	return bars.Allow(p.Key.Namespace, p.Attributes, p.Tier)
}

// Passes reports whether f selects p.
func (p *Proxy) Passes(f policy.Filter) bool {
	return f.Matches(p.Key.Namespace, p.Attributes, p.Rotating.Selectable(), p.ObservedCountry())
}
