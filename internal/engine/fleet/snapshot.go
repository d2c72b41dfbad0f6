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
	// Host is an IP address without brackets, or a DNS name. It is empty while the proxy has no address.
	Host string
	Port int32
	// Certificate is the only certificate, in PEM, that a Managed proxy with the scheme https may
	// present. It is empty for all other proxies.
	Certificate string
}

// Address returns host:port with brackets where IPv6 needs them.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// URL returns scheme://host:port without credentials.
func (e Endpoint) URL() string { return e.Scheme + "://" + e.Address() }

// Subject identifies exactly what a health verdict is about: one instance of a Proxy, with its
// endpoint and credentials. A verdict about one subject says nothing about another.
type Subject struct {
	UID                string
	Attempt            int64
	Endpoint           Endpoint
	CredentialRevision string
}

// LeaseKey identifies the instance to which leases and cooldowns belong. A new instance, or a new
// endpoint of an External proxy, starts without leases and cooldowns. A rotation of credentials
// keeps both.
type LeaseKey struct {
	UID     string
	Attempt int64
	// Endpoint is set only for External proxies.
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

// These are the outcomes of probing. HealthUnknown means that the proxy has not been probed yet.
const (
	HealthUnknown Health = iota
	Healthy
	Unhealthy
)

// Symptom says how the probe of a Managed proxy has failed, such as by a refused connection or a
// wrong certificate. It distinguishes only the kinds of failure that point to a cause.
type Symptom uint8

// These are the values of Symptom.
const (
	// SymptomNone is used for a successful probe, for an External proxy, and for a verdict that was
	// restored from the status.
	SymptomNone Symptom = iota
	SymptomOther
	SymptomNoAnswer
	SymptomRefused
	SymptomCertificate
	SymptomNoTLS
	SymptomCredentials
	SymptomForbidden
)

// Verdict is the health engine's conclusion about one Subject.
type Verdict struct {
	Subject Subject
	Health  Health
	// Held says that Health keeps its earlier value although the proxy's probes fail, because most
	// other proxies fail too, and so does a fetch without a proxy.
	Held bool
	// ExitVaries says that Exit is empty because the exit address keeps changing.
	ExitVaries bool
	// Symptom classifies the failure that Message describes.
	Symptom Symptom
	// Reason is one of the reasons of the Healthy condition.
	Reason string
	// Message is deterministic and free of secrets.
	Message string
	// Latency is the duration of the last successful probe that was reported, or 0 if there is none.
	Latency time.Duration
	// At is when the probe that led to this report ended.
	At time.Time
	// StandIn is the revision of the credentials from before a rotation, if the verdict was reached
	// with them and substitutes for a verdict about the credentials in Subject. Otherwise it is "".
	StandIn string
	// Exit is the exit address that probes have observed, or "".
	Exit string
	// Country is the code of the country that probes have observed, or "".
	Country string
	// Unconfirmed says why Country is empty although the last probe has seen one. It is not stored.
	Unconfirmed UnconfirmedCountry
}

// Withheld is the reason why a proxy is not available to any client.
type Withheld string

// These are the reasons why a proxy is not available. WithheldNot means that it is available.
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
		WithheldDeleting, WithheldCordoned, WithheldDraining, WithheldUnavailable,
		WithheldCredentials, WithheldUnprobed, WithheldUnhealthy,
		WithheldAddress, WithheldGone,
	}
}

// Proxy is an immutable snapshot of one Proxy object. Neither its fields nor the values that they
// point to may be changed.
type Proxy struct {
	Key        types.NamespacedName
	UID        string
	Generation int64
	Mode       v1alpha1.Mode
	Provider   string
	// ProviderID is the ID of the instance in the status. It is "" for an External proxy, and
	// before the first instance.
	ProviderID string
	// Attempt is the attempt number of the instance in the status. It is 0 for an External proxy,
	// and before the first instance.
	Attempt int64
	// RequestedAt is when the instance in the status was requested. It is the zero time whenever
	// Attempt is 0.
	RequestedAt time.Time
	Endpoint    Endpoint
	// TLS is how the certificate of an https proxy is verified, or nil.
	TLS *v1alpha1.EndpointTLS
	// SiteCA is spec.endpoint.siteCA if that field takes effect. Probe.CABundle then includes this CA.
	SiteCA string
	// ExitAddress is the exit address that the provider reports. See the method Exit.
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
	// Cap bounds the concurrent leases on the proxy. 0 means no limit.
	Cap      int32
	Cordoned bool
	Deleting bool
	Draining bool
	// Replacing says that the proxy's instance is being replaced in a rollout, and so counts
	// against the limit on concurrent replacements.
	Replacing bool
	// Recovering says that the proxy's dead instance is being replaced, and so counts against the
	// limit on concurrent replacements of dead instances.
	Recovering bool
	// Provisioned mirrors the Provisioned condition: the instance exists, and is the instance that
	// the status records.
	Provisioned bool
	// Missing is the reason of the Provisioned condition while a Managed Proxy is not provisioned.
	// It is empty during the first reconcile, and for all other Proxies.
	Missing string
	Phase   v1alpha1.Phase
	// HasNoStatus says that the Proxy is not in a cluster, so that no reconciler sets Phase. See
	// CurrentPhase.
	HasNoStatus bool
	Probe       v1alpha1.Probe
	// DefaultInterval says that the spec states no interval for Probe.
	DefaultInterval bool
	// Credentials are what clients must send to the proxy. They are nil if the spec names none or
	// they cannot be read.
	Credentials *provider.Credentials
	// Next holds the credentials that the spec names now, while clients still get the previous
	// credentials. Otherwise it is nil.
	Next *provider.Credentials
	// CredentialsMissing says that the spec names credentials that cannot be read.
	CredentialsMissing bool
	// lastCredentials are the credentials that the spec last named before they became unreadable.
	lastCredentials *provider.Credentials
	// Suspended is the Healthy verdict that the instance had when its credentials went missing. It
	// is nil if there was none, and once there is a new verdict.
	Suspended *Verdict
	// ObservedAt is when the endpoint was last seen to belong to the instance. If two Proxies claim
	// the same address, the later time wins.
	ObservedAt time.Time
	// Reported is the health verdict in the object's status, from which the health engine starts after a
	// restart. Its Subject differs from the current subject if the status is older than the spec.
	Reported Verdict
	// Verdict is the health engine's verdict about the current subject. Its Health is HealthUnknown
	// if there is no verdict yet.
	Verdict Verdict
	// recentLatency is the latency that probes have measured since Verdict was set, or 0. It never
	// reaches the status.
	recentLatency time.Duration
	// lastFailure is nil unless the last probe has failed. It never reaches the status, because
	// every VM fails probes while it boots.
	lastFailure *Failure
	// AddressLost says that another Managed Proxy claims the same endpoint and was observed later.
	AddressLost bool
	// Gone says that the backend has reported that the recorded instance no longer serves at
	// Endpoint. It is unknown which server responds there now.
	Gone bool
}

// Subject returns the instance, endpoint and credential revision that a health verdict must be
// about in order to apply to p.
func (p *Proxy) Subject() Subject {
	s := Subject{UID: p.UID, Attempt: p.Attempt, Endpoint: p.Endpoint}
	if p.Credentials != nil {
		s.CredentialRevision = p.Credentials.Revision
	}
	return s
}

// LeaseKey returns the key under which the leases and cooldowns of p are kept.
func (p *Proxy) LeaseKey() LeaseKey {
	if p.Mode == v1alpha1.ModeExternal {
		return LeaseKey{UID: p.UID, Endpoint: p.Endpoint}
	}
	return LeaseKey{UID: p.UID, Attempt: p.Attempt}
}

// CurrentPhase returns Phase, or the phase that a reconciler would give an External proxy with this
// verdict.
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

// Probeable reports whether p can be probed. A draining or cordoned proxy can be, but a proxy that
// is being deleted cannot. Neither can a proxy whose instance is gone, because the probe and its
// credentials would go to the new owner of the address.
func (p *Proxy) Probeable() bool {
	return p.Endpoint.Host != "" && p.Endpoint.Port != 0 && !p.Deleting && !p.CredentialsMissing && !p.Gone
}

// OwnsAddress reports whether p has an endpoint, and nothing suggests that another server responds
// there now.
func (p *Proxy) OwnsAddress() bool { return p.Endpoint.Host != "" && !p.Gone && !p.AddressLost }

// Withheld returns why p is not available to any client, or WithheldNot if it is available.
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

// Serving reports whether the clients that already use p can continue: p is available, or would be
// if it were not cordoned.
func (p *Proxy) Serving() bool {
	uncordoned := *p
	uncordoned.Cordoned = false
	return uncordoned.Withheld() == WithheldNot
}

// Matches reports whether p has every pair of selector as an attribute, among its choices or as its
// FallbackCountry. An empty selector matches all.
func (p *Proxy) Matches(selector map[string]string) bool {
	return p.Passes(policy.Filter{Selector: selector})
}

// Clears reports whether p is allowed by all of bars, which are the tier limits and Budgets that
// keep a request from some proxies.
func (p *Proxy) Clears(bars policy.Bars) bool {
	return bars.Allow(p.Key.Namespace, p.Attributes, p.Tier)
}

// Passes reports whether f selects p.
func (p *Proxy) Passes(f policy.Filter) bool {
	return f.Matches(p.Key.Namespace, p.Attributes, p.Rotating.Selectable(), p.ObservedCountry())
}
