package providerhealth

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

const (
	reasonPanicked = v1alpha1.ReasonCheckPanicked
	panicText      = "the health check failed with an internal error; see the operator's log"
)

// entry is the monitor's state for one configured provider.
type entry struct {
	handle registry.Handle
	// ended is the outcome of the last check, without its statuses.
	ended answer
	// checked is when the last check ended, or zero before the first check.
	checked time.Time
	// targets holds the status of all of the provider's backends, sorted by name.
	targets []v1alpha1.ProviderTarget
	// stored is the ProviderHealth as it was last read or written. It is nil if this installation
	// has no such object.
	stored *v1alpha1.ProviderHealth
	// foreign is the UID of the ProviderHealth with the provider's name if that does not belong to
	// this installation, and otherwise empty.
	foreign types.UID
	// told is the state that Events and the log last reported. It is nil until that state is known.
	told *told
}

// failed returns a not-ready status with the given reason for every known backend.
func (e *entry) failed(reason, text string, took time.Duration) []provider.TargetStatus {
	out := make([]provider.TargetStatus, 0, len(e.targets))
	for _, t := range e.targets {
		out = append(out, provider.TargetStatus{Target: t.Target, Reason: reason, Message: text, Latency: took})
	}
	return out
}

// take replaces the entry's state with the result of a check. A backend whose readiness is
// unchanged keeps its LastTransitionTime.
func (e *entry) take(a answer, statuses []provider.TargetStatus, now time.Time) {
	before := make(map[string]v1alpha1.ProviderTarget, len(e.targets))
	for _, t := range e.targets {
		before[t.Target] = t
	}
	e.handle, e.checked = a.handle, now
	e.ended = answer{check: a.check, late: a.late, panicked: a.panicked, unsupported: a.unsupported}
	e.targets = make([]v1alpha1.ProviderTarget, 0, len(statuses))

	for _, s := range statuses {
		t := v1alpha1.ProviderTarget{
			Target: s.Target, Ready: s.Ready, Reason: s.Reason, Message: s.Message,
			LatencyMillis:      s.Latency.Milliseconds(),
			LastTransitionTime: metav1.NewTime(now),
		}
		if len(s.Details) > 0 {
			t.Details = make(map[string]v1alpha1.ProviderDetail, len(s.Details))
			for k, v := range s.Details {
				t.Details[k] = v1alpha1.ProviderDetail(v)
			}
		}

		if was, ok := before[t.Target]; ok && was.Ready == t.Ready {
			t.LastTransitionTime = was.LastTransitionTime
		}
		e.targets = append(e.targets, t)
	}
}

// remember initializes the entry from the ProviderHealth that an earlier operator process wrote, so
// that a restart keeps transition times and does not repeat Events.
func (e *entry) remember() {
	if e.checked.IsZero() {
		e.targets = e.stored.Status.Targets
	}
	if e.told == nil && len(e.stored.Status.Conditions) > 0 {
		e.told = tell(e.stored.Status.Targets, e.stored.Status.Conditions)
	}
}
