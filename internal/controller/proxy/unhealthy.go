package proxy

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// runningMessage is the Provisioned message of a running instance. sharedCauseMessage is appended while
// an Unhealthy instance is not replaced because the cause of its failures may lie outside the instance.
const (
	runningMessage     = "the instance is running"
	sharedCauseMessage = "; it has been Unhealthy for longer than spec.replaceUnhealthyAfter, but replacement is paused " +
		"until new probes show that the failure is not shared by most proxies with the same URL"
)

// unhealthyTooLong reports whether a running instance should be replaced under
// spec.replaceUnhealthyAfter. The duration is measured from the stored Healthy condition, so an
// operator restart does not reset it. The health engine must also confirm the failure with probes
// from this process.
func (ps *pass) unhealthyTooLong() bool {
	if left, limited := ps.unhealthyTimeLeft(ps.base); !limited || left > 0 {
		return false
	}

	replaceable, unsure := ps.r.Health.Replaceable(ps.key, fleet.FromObject(ps.p, ps.creds).Subject())
	ps.sharedCauseSuspected = unsure
	if !replaceable {
		ps.requeueNoLaterThan(slotPoll) // no event signals that the instance has become replaceable, so poll
	}
	return replaceable
}

// removingAsUnhealthy reports whether the deletion of a running instance has begun because the
// instance was Unhealthy. Its address is cleared by then, so no probe can show a recovery. Only
// removing spec.replaceUnhealthyAfter cancels the replacement.
func (ps *pass) removingAsUnhealthy() (yes bool) {
	if ps.addressClearedForReplacement() && ps.p.Spec.ReplaceUnhealthyAfter != nil {
		ps.withRemoval(func(r *removal) { yes = r.unhealthy })
	}
	return yes
}

// unhealthyTimeLeft returns how much longer p may stay Unhealthy before it is replaced. ok is false
// if p is not Unhealthy, or if spec.replaceUnhealthyAfter is not set.
func (ps *pass) unhealthyTimeLeft(p *v1alpha1.Proxy) (left time.Duration, ok bool) {
	limit := p.Spec.ReplaceUnhealthyAfter
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	if limit == nil || c == nil || c.Status != metav1.ConditionFalse {
		return 0, false
	}
	return limit.Duration.Duration - ps.r.Clock.Since(c.LastTransitionTime.Time), true
}

// pauseReplacement neither continues nor cancels the drain of an Unhealthy instance, until probes
// show whether the instance is at fault.
func (ps *pass) pauseReplacement() outcome {
	return report(ps.steady)
}

// requeueNoLaterThan makes sure that the Proxy is reconciled again within d, even if the current
// step asks for a longer delay.
func (ps *pass) requeueNoLaterThan(d time.Duration) {
	if ps.requeueBy == 0 || d < ps.requeueBy {
		ps.requeueBy = d
	}
}
