package proxy

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// runningMessage is about an instance that there is nothing else to be said of. unsureMessage is added to it while the
// instance would be replaced if it could be told that the fault is its own.
const (
	runningMessage     = "the instance is running"
	sharedCauseMessage = "; it has been Unhealthy for longer than spec.replaceUnhealthyAfter, but replacement is paused " +
		"until new probes show that the failure is not shared by most proxies with the same URL"
)

// unhealthyTooLong reports whether a running instance has been Unhealthy for as long as the spec allows. The time is counted from the
// condition on record, so a restart does not begin anew; but what decides is what the health engine has seen since.
func (ps *pass) unhealthyTooLong() bool {
	if left, limited := ps.unhealthyTimeLeft(ps.base); !limited || left > 0 {
		return false
	}
	replaceable, unsure := ps.r.Health.Replaceable(ps.key, fleet.FromObject(ps.p, ps.creds).Subject())
	ps.sharedCauseSuspected = unsure
	if !replaceable {
		ps.requeueNoLaterThan(slotPoll) // nothing else tells when that changes
	}
	return replaceable
}

// removingAsUnhealthy reports whether a running instance was withdrawn for being Unhealthy, and its removal has begun. Without an address
// there are no probes that could tell otherwise; only the field's removal does.
func (ps *pass) removingAsUnhealthy() (yes bool) {
	if ps.addressClearedForReplacement() && ps.p.Spec.ReplaceUnhealthyAfter != nil {
		ps.withRemoval(func(r *removal) { yes = r.unhealthy })
	}
	return yes
}

// unhealthyTimeLeft returns for how long p may still be Unhealthy; ok is false when it is not, or may be so for ever.
func (ps *pass) unhealthyTimeLeft(p *v1alpha1.Proxy) (left time.Duration, ok bool) {
	limit := p.Spec.ReplaceUnhealthyAfter
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	if limit == nil || c == nil || c.Status != metav1.ConditionFalse {
		return 0, false
	}
	return limit.Duration.Duration - ps.r.Clock.Since(c.LastTransitionTime.Time), true
}

// pauseReplacement leaves a replacement where it is until it is known again whether the fault is the instance's own.
func (ps *pass) pauseReplacement() outcome {
	return report(ps.steady)
}

// noteUnhealthyReplacement counts an instance that is replaced for being Unhealthy. One that followed on another and never was Healthy
// counts as one that died young, however long it was tried: what is wrong then is hardly the instance.
func (ps *pass) noteUnhealthyReplacement(wasReplacement bool) {
	createdAt := ps.inst.CreatedAt
	if wasReplacement {
		createdAt = ps.r.Clock.Now()
	}
	ps.noteDeath(createdAt)
}

// requeueNoLaterThan asks for another pass after d at the latest.
func (ps *pass) requeueNoLaterThan(d time.Duration) {
	if ps.requeueBy == 0 || d < ps.requeueBy {
		ps.requeueBy = d
	}
}
