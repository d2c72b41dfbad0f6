package proxy

import (
	"cmp"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// stageHealth represents what the health engine says about exactly what the status now describes. Whatever the provider
// step returned, this runs: a backend that is down must not hide that its proxies work.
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
	// Of an External proxy both subjects are the spec's; only the status tells which endpoint its verdict is about.
	subjectChanged := before.Subject() != subject || before.Reported.Subject.Endpoint != subject.Endpoint
	unprobed := ok && v.Subject == (fleet.Subject{}) // the engine knows the Proxy and has nothing to say of it
	if last == nil || now.Endpoint.Host == "" || subjectChanged || unprobed {
		message := "waiting for the first health check result"
		if now.Endpoint.Host == "" {
			message = "the proxy has no address to probe yet"
		}
		ps.keepProbeFailure(last)
		ps.stageVerdict(fleet.Verdict{Reason: v1alpha1.ReasonNotProbed, Message: message})
	}
	// Otherwise the engine has not got to it yet, after a restart: what is on record stands until it has.
}

func (ps *pass) stageVerdict(v fleet.Verdict) {
	status := metav1.ConditionUnknown
	switch v.Health {
	case fleet.Healthy:
		status = metav1.ConditionTrue
	case fleet.Unhealthy:
		status = metav1.ConditionFalse
	case fleet.HealthUnknown:
		// The condition says so, too.
	}
	if v.Held {
		// It is kept, and offered or not as it was; whether it is still true cannot be known now.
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
			st.ReplacingSince = nil // the new one works: the place is free for the next
		}
		st.LatencyMillis = ptr.To(v.Latency.Milliseconds())
	}
	if fleet.ProviderExit(st) == "" {
		st.ExitAddress, st.ExitObserved = "", false
		if ps.p.Spec.Probe().ObserveExit {
			st.ExitAddress, st.ExitObserved = v.Exit, v.Exit != "" || v.ExitVaries
		}
	}
	if !v.At.IsZero() {
		st.LastHealthCheckTime = ptr.To(metav1.NewTime(v.At).Rfc3339Copy())
	}
}
