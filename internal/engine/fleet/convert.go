package fleet

import (
	"cmp"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// FromObject returns the snapshot of p with the credentials that its spec names. creds is nil when
// the spec names none or when they cannot be read. p is not kept, but the CA bundle in its spec is
// shared and must not be changed.
func FromObject(p *v1alpha1.Proxy, creds *provider.Credentials) *Proxy {
	out := &Proxy{
		Key:        types.NamespacedName{Namespace: p.Namespace, Name: p.Name},
		UID:        string(p.UID),
		Generation: p.Generation,
		Mode:       v1alpha1.ModeExternal,
		Attributes: p.Spec.AttributeMap(),
		Pool:       p.Labels[v1alpha1.LabelPool],
		Source:     p.Labels[v1alpha1.LabelSource],
		Cap:        p.Spec.LeaseCap(),
		Tier:       policy.Tier(p.Spec.Tier), //nolint:gosec // admission allows 0 to 9
		Price:      priceOf(p.Spec.Price),
		Cordoned:   p.Spec.Cordoned,
		Deleting:   !p.DeletionTimestamp.IsZero(),
		Draining:   p.Status.DrainingSince != nil,
		Phase:      p.Status.Phase,
		Probe:      p.Spec.Probe(),
	}

	out.DefaultInterval = p.Spec.HealthCheck == nil || p.Spec.HealthCheck.Interval == nil
	if p.Spec.Auth != nil {
		out.Credentials, out.CredentialsMissing = creds, creds == nil
	}

	provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	out.Provisioned = provisioned != nil && provisioned.Status == metav1.ConditionTrue
	if p.Managed() {
		out.fromManaged(p, provisioned)
	} else if e := p.Spec.Endpoint; e != nil {
		// An External proxy is defined by its spec. The status only repeats the endpoint, and may
		// be from an older generation.
		out.Endpoint = Endpoint{Scheme: e.Scheme, Host: e.Host, Port: e.Port}
		out.TLS, out.Provisioned = e.TLS, true
		out.Rotating = RotatingSpec(p.Spec.Rotating)
	}

	if out.Endpoint.Scheme == "" {
		out.Endpoint.Scheme = v1alpha1.DefaultEndpointScheme
	}
	out.Reported = reported(p, out)
	return out
}

func priceOf(p *v1alpha1.Price) (price money.Price) {
	if p != nil { // admission has checked the amounts, so only an absent one fails to parse, and that means 0
		price.PerGB, _ = money.Parse(string(p.PerGB))
		price.PerHour, _ = money.Parse(string(p.PerHour))
		price.PerRequest, _ = money.Parse(string(p.PerRequest))
	}
	return price
}

func (p *Proxy) fromManaged(o *v1alpha1.Proxy, provisioned *metav1.Condition) {
	p.Mode, p.Provider = v1alpha1.ModeManaged, o.Spec.Provider
	if o.Status.Instance != nil {
		p.ProviderID, p.Attempt = o.Status.ProviderID, o.Status.Instance.Attempt
		p.RequestedAt = o.Status.Instance.RequestedAt.Time
	}
	p.Replacing, p.Recovering = o.Status.ReplacingSince != nil, o.Status.RecoveringSince != nil
	p.Endpoint = Endpoint{Host: o.Status.IP, Port: o.Status.Port}
	if rec := o.Status.Instance; rec != nil && rec.Certificate != "" {
		p.Endpoint.Scheme, p.Endpoint.Certificate = proxyspec.HTTPS, rec.Certificate
	}

	p.ExitAddress = ProviderExit(&o.Status)
	if provisioned != nil {
		p.ObservedAt = provisioned.LastTransitionTime.Time
		if !p.Provisioned {
			p.Missing = provisioned.Reason
		}
	}
}

func reported(p *v1alpha1.Proxy, out *Proxy) Verdict {
	v := Verdict{Subject: out.Subject()}
	// The reported verdict applies to the credentials in the status. The Secret may have changed
	// since, or the proxy may not have applied the change yet.
	v.Subject.CredentialRevision = p.Status.CredentialRevision
	if st := p.Status; out.Mode == v1alpha1.ModeExternal && st.IP != "" {
		// The spec may have changed since the status was written. The status then describes another
		// endpoint.
		v.Subject.Endpoint = Endpoint{
			Scheme: cmp.Or(st.Scheme, v1alpha1.DefaultEndpointScheme),
			Host:   st.IP,
			Port:   st.Port,
		}
	}

	if p.Status.ExitObserved {
		v.Exit, v.ExitVaries = p.Status.ExitAddress, p.Status.ExitAddress == ""
	}
	v.Country = p.Status.ObservedCountry
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	if c == nil {
		return v
	}

	switch c.Status {
	case metav1.ConditionTrue:
		v.Health = Healthy
	case metav1.ConditionFalse:
		v.Health = Unhealthy
	case metav1.ConditionUnknown:
		v.Health = HealthUnknown
	}

	v.Reason, v.Message = c.Reason, c.Message
	if c.Reason == v1alpha1.ReasonSharedCauseSuspected {
		v.Held = true
		if p.Status.LatencyMillis != nil { // the proxy was Healthy when the shared outage began
			v.Health = Healthy
		}
	}

	if p.Status.LatencyMillis != nil {
		v.Latency = time.Duration(*p.Status.LatencyMillis) * time.Millisecond
	}
	if p.Status.LastHealthCheckTime != nil {
		v.At = p.Status.LastHealthCheckTime.Time
	}
	return v
}
