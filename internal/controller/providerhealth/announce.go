package providerhealth

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Reasons of the Events about a ProviderHealth.
const (
	EventReady                 = "Ready"
	EventNotReady              = "NotReady"
	EventTargetReady           = "TargetReady"
	EventTargetNotReady        = "TargetNotReady"
	EventTargetsReady          = "TargetsReady"
	EventTargetsNotReady       = "TargetsNotReady"
	EventConfigurationAccepted = "ConfigurationAccepted"
	EventConfigurationRefused  = "ConfigurationRefused"
	EventNameConflict          = "NameConflict"
)

const (
	normal  = corev1.EventTypeNormal
	warning = corev1.EventTypeWarning

	// maxSingles limits the Events about individual backends in one round, across all providers.
	// maxSinglesOf limits them for one provider, separately for failures and recoveries. Beyond
	// either limit, the provider gets one summary Event instead.
	maxSingles, maxSinglesOf = 20, 5
	// maxNote is one byte less than the API server's size limit for an Event's note.
	maxNote = 1023
)

// told is the state of a provider that was last reported in Events and the log.
type told struct {
	targets map[string]string // the reason of each backend, by name
	ready   metav1.Condition
	problem string
}

func tell(targets []v1alpha1.ProviderTarget, conditions []metav1.Condition) *told {
	t := &told{targets: make(map[string]string, len(targets))}
	for _, target := range targets {
		t.targets[target.Target] = target.Reason
	}

	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionReady); c != nil {
		t.ready = *c
	}
	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionConfigurationAccepted); c != nil &&
		c.Status != metav1.ConditionTrue {
		t.problem = c.Reason + ": " + c.Message
	}
	return t
}

// announce logs what has changed since the provider's state was last reported. If about is not nil,
// it also publishes Events on that object.
func (m *Monitor) announce(
	ctx context.Context, e *entry, status v1alpha1.ProviderHealthStatus, about *v1alpha1.ProviderHealth,
) {
	before, now := e.told, tell(e.targets, status.Conditions)
	e.told = now
	if before == nil {
		before = &told{}
	}

	say := func(kind, reason, note string) {
		ctrl.LoggerFrom(ctx).Info(note, "provider", e.handle.Name, "reason", reason)
		if about != nil {
			m.event(about, kind, reason, note)
		}
	}
	m.announceTargets(e, before, now, say)

	switch now.problem {
	case before.problem:
	case "":
		say(normal, EventConfigurationAccepted, "the current configuration of this provider is active")
	default:
		say(warning, EventConfigurationRefused, now.problem)
	}
}

// announceTargets reports the backends whose state has changed: individually if there are few, and
// otherwise in one summary.
func (m *Monitor) announceTargets(e *entry, before, now *told, say func(kind, reason, note string)) {
	var down, up []v1alpha1.ProviderTarget
	for _, t := range e.targets {
		was, known := before.targets[t.Target]
		switch {
		case was == t.Reason:
		case !t.Ready:
			down = append(down, t)
		case known:
			up = append(up, t)
		}
	}

	switch {
	case len(down) == 0:
	case m.single(len(down)):
		for _, t := range down {
			say(warning, EventTargetNotReady, trouble(t))
		}
	default:
		say(warning, EventTargetsNotReady, troubles(down, len(e.targets)))
	}

	switch {
	case now.ready.Status == metav1.ConditionTrue && before.ready.Status != metav1.ConditionTrue:
		say(normal, EventReady, now.ready.Message)
	case len(up) == 0:
	case m.single(len(up)):
		for _, t := range up {
			say(normal, EventTargetReady, t.Target+" is ready again")
		}
	default:
		names := make([]string, 0, len(up))
		for _, t := range up {
			names = append(names, t.Target)
		}
		say(normal, EventTargetsReady,
			fmt.Sprintf("%d of %d backends are ready again: %s", len(up), len(e.targets), named(names)))
	}

	if len(e.targets) == 0 && now.ready.Status == metav1.ConditionFalse && now.ready.Reason != before.ready.Reason {
		say(warning, EventNotReady, now.ready.Reason+": "+now.ready.Message)
	}
}

// single reports whether n backends may each get their own Event. If so, it deducts n from the
// round's allowance.
func (m *Monitor) single(n int) bool {
	if n > maxSinglesOf || n > m.singles {
		return false
	}
	m.singles -= n
	return true
}

// reasonWord matches a condition reason, such as the "InUse" that may begin the text of a
// configuration problem.
var reasonWord = regexp.MustCompile(`^[A-Z][A-Za-z]{0,63}$`)

// event publishes an Event on the given ProviderHealth.
func (m *Monitor) event(about metav1.Object, kind, reason, note string) {
	// Omit the resourceVersion from the reference. With it, the recorder treats every Event as new
	// and never aggregates.
	ref := &v1alpha1.ProviderHealth{Name: about.GetName(), UID: about.GetUID()}
	ref.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealth"))

	// The recorder merges Events that differ only in their note, and keeps the first note. Put the cause
	// of a rejected configuration into the action, so that a different cause produces a separate Event.
	action := "Check"
	if word, _, ok := strings.Cut(note, ":"); ok &&
		reason == EventConfigurationRefused && reasonWord.MatchString(word) {
		action = "Refuse" + word
	}
	m.o.Events.Eventf(ref, nil, kind, reason, action, "%s", cut(note, maxNote))
}
