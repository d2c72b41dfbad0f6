package providerhealth

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// maxDetails limits the total size in bytes of all backends' details in one object, so that the
	// object stays far below etcd's size limit.
	maxDetails = 512 << 10
	// maxCondition bounds the message of a condition, in bytes.
	maxCondition = 1 << 10
)

// status builds the desired status of the provider's ProviderHealth. problem says why the
// configuration file is not active for the provider, or is empty. tooLate is the message for a
// check that has timed out.
func (e *entry) status(problem string, tooLate string, now time.Time) v1alpha1.ProviderHealthStatus {
	s := v1alpha1.ProviderHealthStatus{
		Type: cut(e.handle.Type, 63), Revision: cut(e.handle.Revision, 64),
		TargetsTotal: count(len(e.targets)), Targets: shown(e.targets),
		MaxInstances: e.handle.MaxInstances,
	}
	if !e.ended.unsupported {
		at := metav1.NewTime(e.checked)
		s.CheckedTime = &at
	}

	down := notReady(e.targets)
	s.TargetsReady = s.TargetsTotal - count(len(down))
	s.TargetsOmitted = s.TargetsTotal - count(len(s.Targets))
	s.Summary = fmt.Sprintf("%d/%d", s.TargetsReady, s.TargetsTotal)
	if len(down) > 0 {
		s.WorstTarget = slices.MinFunc(down, func(a, b v1alpha1.ProviderTarget) int {
			// ties go to the first backend by name
			return a.LastTransitionTime.Compare(b.LastTransitionTime.Time)
		}).Target
	}

	if e.stored != nil {
		s.Conditions = slices.Clone(e.stored.Status.Conditions)
	}
	for _, c := range []metav1.Condition{e.ready(down, tooLate), accepted(problem)} {
		c.LastTransitionTime = metav1.NewTime(now)
		meta.SetStatusCondition(&s.Conditions, c)
	}
	return s
}

func count(n int) int32 { return int32(min(n, math.MaxInt32)) } //nolint:gosec // min prevents an overflow

// shown returns at most MaxProviderTargets backends, and drops the details that exceed maxDetails.
// Backends that are not ready have priority under both limits.
func shown(all []v1alpha1.ProviderTarget) []v1alpha1.ProviderTarget {
	byClaim := slices.Clone(all)
	slices.SortStableFunc(byClaim, func(a, b v1alpha1.ProviderTarget) int {
		switch {
		case a.Ready == b.Ready:
			return 0
		case b.Ready:
			return -1
		}
		return 1
	})

	byClaim = byClaim[:min(len(byClaim), v1alpha1.MaxProviderTargets)]
	room := maxDetails
	for i := range byClaim {
		size := 0
		for k, v := range byClaim[i].Details {
			size += len(k) + len(v) + 8
		}
		if room -= size; room < 0 {
			byClaim[i].Details = nil
		}
	}

	slices.SortFunc(byClaim, func(a, b v1alpha1.ProviderTarget) int { return strings.Compare(a.Target, b.Target) })
	return byClaim
}

func notReady(all []v1alpha1.ProviderTarget) (out []v1alpha1.ProviderTarget) {
	for _, t := range all {
		if !t.Ready {
			out = append(out, t)
		}
	}
	return out
}

// ready builds the Ready condition. down holds the backends that are not ready.
func (e *entry) ready(down []v1alpha1.ProviderTarget, tooLate string) metav1.Condition {
	c := metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse}
	switch {
	case e.ended.unsupported:
		c.Status, c.Reason = metav1.ConditionUnknown, v1alpha1.ReasonCheckUnsupported
		c.Message = fmt.Sprintf("providers of type %s do not support health checks", e.handle.Type)
	case len(e.targets) == 0 && e.ended.late:
		c.Reason, c.Message = provider.CheckTimeout, tooLate
	case len(e.targets) == 0 && e.ended.panicked:
		c.Reason, c.Message = reasonPanicked, panicText
	case len(e.targets) == 0:
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, v1alpha1.ReasonNoTargets, "the health check reported no backends; this is a bug in the operator"
	case len(down) == 0:
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, v1alpha1.ReasonTargetsReady, allReady(len(e.targets))+
			firstWarning(e.targets)
	default:
		c.Reason, c.Message = commonReason(down), troubles(down, len(e.targets))
	}

	c.Message = cut(c.Message, maxCondition)
	return c
}

// commonReason returns the reason that all backends in down share, or ReasonTargetsNotReady if
// their reasons differ.
func commonReason(down []v1alpha1.ProviderTarget) string {
	for _, t := range down {
		if t.Reason != down[0].Reason {
			return v1alpha1.ReasonTargetsNotReady
		}
	}
	return down[0].Reason
}

// prefixed matches a condition reason at the start of a text, such as "InUse: ".
var prefixed = regexp.MustCompile(`^([A-Z][A-Za-z]{1,63}): `)

func accepted(problem string) metav1.Condition {
	c := metav1.Condition{
		Type: v1alpha1.ConditionConfigurationAccepted, Status: metav1.ConditionTrue,
		Reason: v1alpha1.ReasonConfigurationAccepted, Message: "the current configuration of this provider is active",
	}
	if problem == "" {
		return c
	}

	c.Status, c.Reason, c.Message = metav1.ConditionFalse, v1alpha1.ReasonInvalidConfiguration, problem
	if m := prefixed.FindStringSubmatch(problem); m != nil {
		c.Reason, c.Message = m[1], strings.TrimPrefix(problem, m[0])
	}
	return c
}

// due reports whether the status must be written: either wanted differs from shown in more than the
// check time, latencies and details, or the check time in shown is out of date by at least every.
func due(shown, wanted v1alpha1.ProviderHealthStatus, every time.Duration) bool {
	if !equality.Semantic.DeepEqual(lasting(shown), lasting(wanted)) {
		return true
	}
	if wanted.CheckedTime == nil {
		return shown.CheckedTime != nil
	}
	// Use the absolute value, because the clock may have been set back.
	return shown.CheckedTime == nil || wanted.CheckedTime.Sub(shown.CheckedTime.Time).Abs() >= every
}

// lasting returns s without the fields that change with every check: the check time, latencies and
// details.
func lasting(s v1alpha1.ProviderHealthStatus) v1alpha1.ProviderHealthStatus {
	s.CheckedTime = nil
	s.Targets = slices.Clone(s.Targets)
	for i := range s.Targets {
		s.Targets[i].LatencyMillis, s.Targets[i].Details = 0, nil
	}
	return s
}
