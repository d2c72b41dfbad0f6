package proxy

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// stageHealth sets the Healthy condition from the health engine's verdict, provided that the
// verdict is about the current instance, address and credentials. It runs even after a provider
// error, so that a backend outage does not hide that its proxies work.
func (ps *pass) stageHealth() {
	now := fleet.FromObject(ps.p, ps.creds)
	subject := now.Subject()
	v, ok := ps.r.Health.Verdict(ps.key)
	if ok && v.Subject == subject && now.Endpoint.Host != "" {
		ps.stageVerdict(v)
		return
	}

	last := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionHealthy)
	before := fleet.FromObject(ps.base, ps.creds)

	// For an External Proxy, both subjects are built from the same spec and are always equal. Only
	// the status shows which endpoint the previous verdict was about.
	subjectChanged := before.Subject() != subject || before.Reported.Subject.Endpoint != subject.Endpoint

	// the health engine knows the Proxy, but has no probe result for it
	unprobed := ok && v.Subject == (fleet.Subject{})
	if last == nil || now.Endpoint.Host == "" || subjectChanged || unprobed {
		message := "waiting for the first health check result"
		if now.Endpoint.Host == "" {
			message = "the proxy has no address to probe yet"
		}
		ps.keepProbeFailure(last)
		ps.stageVerdict(fleet.Verdict{Reason: v1alpha1.ReasonNotProbed, Message: message})
	}
	// Otherwise the health engine has no verdict yet, as after a restart. The existing Healthy
	// condition stays until it has.
}

func (ps *pass) stageVerdict(v fleet.Verdict) {
	status := metav1.ConditionUnknown
	switch v.Health {
	case fleet.Healthy:
		status = metav1.ConditionTrue
	case fleet.Unhealthy:
		status = metav1.ConditionFalse
	case fleet.HealthUnknown:
		// The status stays Unknown.
	}

	if v.Held {
		// Most proxies are failing at once, so the health engine has frozen this verdict. The proxy
		// keeps its previous availability, but its real health is unknown.
		status = metav1.ConditionUnknown
	}

	reason := v.Reason
	if reason == "" {
		reason = v1alpha1.ReasonNotProbed
	}
	ps.setCondition(v1alpha1.ConditionHealthy, status, reason, ps.withLikelyCause(v))
	st := &ps.p.Status
	st.LatencyMillis, st.LastHealthCheckTime, st.CredentialRevision = nil, nil, ""
	if v.Health != fleet.HealthUnknown {
		st.CredentialRevision = cmp.Or(v.StandIn, v.Subject.CredentialRevision)
		st.PreviousProbeFailure = ""
	}

	if v.Health == fleet.Healthy {
		if st.ReplacingSince != nil && st.DrainingSince == nil {
			st.ReplacingSince = nil // the new instance is healthy, so another Proxy may start its replacement
		}
		st.LatencyMillis = new(v.Latency.Milliseconds())
	}

	if fleet.ProviderExit(st) == "" {
		st.ExitAddress, st.ExitObserved = "", false
		if ps.p.Spec.Probe().ObserveExit {
			st.ExitAddress, st.ExitObserved = v.Exit, v.Exit != "" || v.ExitVaries
		}
	}

	st.ObservedCountry = ""
	if ps.p.Spec.Probe().ObserveExit {
		st.ObservedCountry = v.Country
	}
	if !v.At.IsZero() {
		st.LastHealthCheckTime = new(metav1.NewTime(v.At).Rfc3339Copy())
	}
}
