package pool

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// cause says why a member must go. The values are labels of a metric.
type cause string

const (
	causeNone         cause = ""
	causeFailed       cause = "failed"
	causeScaledDown   cause = "scaled_down"
	causeOutdated     cause = "outdated"
	causePoolDeleted  cause = "pool_deleted"
	causeUnhealthy    cause = "unhealthy"
	causeExitRepeated cause = "exit_repeated"
	causeBanned       cause = "banned"
	causeExpired      cause = "expired"
)

// budgeted reports whether a replacement for this cause counts against rotation.maxPerHour.
func (c cause) budgeted() bool {
	return c == causeUnhealthy || c == causeExitRepeated || c == causeBanned || c == causeExpired
}

// because completes the sentence "The member is deleted because".
func (c cause) because() string {
	return map[cause]string{
		causeFailed:       "its placement cannot create it",
		causeScaledDown:   "the pool has more members than it needs",
		causeOutdated:     "it does not match the template",
		causePoolDeleted:  "the pool is deleted",
		causeUnhealthy:    "it has not been Ready for too long",
		causeExitRepeated: "its exit was already banned",
		causeBanned:       "it reached rotation.afterBans",
		causeExpired:      "it reached rotation.maxAge",
	}[c]
}

// member is a Proxy of the pool with what decide has worked out about it. The Proxy must not be changed.
type member struct {
	*v1alpha1.Proxy
	use lease.Use
	// created is the creation timestamp on the operator's clock.
	created time.Time
	// placement is nil if the member's instance matches no placement.
	placement *placement
	cause     cause
	ownership ownership
	// hasProvider says that this installation can use the member's provider.
	hasProvider bool
	// staleCheck says that its health check is not the template's.
	staleCheck bool
	// needsDryRun says that admission may be the reason for staleCheck.
	needsDryRun bool

	provisioned, healthy, readiness *metav1.Condition
}

func newMember(p *v1alpha1.Proxy, use lease.Use, created time.Time) *member {
	condition := func(kind string) *metav1.Condition {
		if c := meta.FindStatusCondition(p.Status.Conditions, kind); c != nil {
			return c
		}
		return &metav1.Condition{LastTransitionTime: metav1.NewTime(created)}
	}
	return &member{
		Proxy: p, use: use, created: created,
		provisioned: condition(v1alpha1.ConditionProvisioned),
		healthy:     condition(v1alpha1.ConditionHealthy), readiness: condition(v1alpha1.ConditionReady),
	}
}

func (m *member) ready() bool { return m.readiness.Status == metav1.ConditionTrue }

// held reports whether the health verdict is suspended because the failure seems to lie outside the
// proxies.
func (m *member) held() bool { return m.readiness.Reason == v1alpha1.ReasonSharedCauseSuspected }

// paused reports whether the member cannot become Ready because a spent Budget has stopped its
// probes. A replacement could not either.
func (m *member) paused() bool { return m.readiness.Reason == v1alpha1.ReasonProbesPaused }

// serving reports whether crawlers get the member. That includes one that was healthy when its
// verdict was suspended.
func (m *member) serving() bool { return m.ready() || m.held() && m.Status.LatencyMillis != nil }

func (m *member) everReady() bool { return m.ready() || m.Status.FirstReadyTime != nil }

// readyAfter reports whether the member is Ready, and first became so after t.
func (m *member) readyAfter(t time.Time) bool {
	return m.ready() && m.Status.FirstReadyTime != nil && m.Status.FirstReadyTime.After(t)
}

// startingSince returns when the provisioning timeout of a member that is not Ready has begun. A
// wait for a Secret before its first instance does not count, but failed creations do.
func (m *member) startingSince() time.Time {
	since, instance := m.readiness.LastTransitionTime.Time, m.Status.Instance
	if instance != nil && instance.Attempt == 1 && m.Status.Latch == nil && instance.RequestedAt.After(since) {
		return instance.RequestedAt.Time
	}
	return since
}

func (m *member) failsProbes() bool { return m.healthy.Status == metav1.ConditionFalse }

// current reports whether the member's instance is what the template asks for.
func (m *member) current() bool {
	return m.placement != nil && m.provisioned.Reason != v1alpha1.ReasonOutdated
}

// refused reports whether the provider has refused to create the instance of a new member.
func (m *member) refused() bool {
	if m.provisioned.Reason == v1alpha1.ReasonProviderNotConfigured && m.hasProvider {
		return false // Another installation has written that, or the provider has just been added.
	}

	switch m.provisioned.Reason {
	case v1alpha1.ReasonQuotaExceeded, v1alpha1.ReasonPermanentError,
		v1alpha1.ReasonProviderUnavailable, v1alpha1.ReasonProviderNotConfigured,
		v1alpha1.ReasonOpenProxyRefused, v1alpha1.ReasonScopeMismatch, v1alpha1.ReasonConflict:
		return m.provisioned.Status != metav1.ConditionTrue && !m.everReady()
	}
	return false
}

// creationFailed reports whether the member waits to retry a failed creation, for example because
// its port is taken.
func (m *member) creationFailed() bool {
	return m.provisioned.Status == metav1.ConditionFalse && m.Status.Latch != nil && m.Status.Latch.NextRetryTime != nil
}

// needsSecret reports whether the member waits for a Secret to be created or corrected. A
// replacement would wait too.
func (m *member) needsSecret() bool { return aboutSecret(m.provisioned.Reason) }

// rejected reports whether the API server rejects the member's finalizer. It would reject a
// replacement's too.
func (m *member) rejected() bool { return m.provisioned.Reason == v1alpha1.ReasonWriteRejected }

func aboutSecret(reason string) bool {
	return reason == v1alpha1.ReasonCloudInitError || reason == v1alpha1.ReasonAuthError
}

// failing reports whether the member is not Ready because of a fault, and not merely because it is
// starting.
func (m *member) failing() bool {
	return !m.ready() && (m.refused() || m.needsSecret() || m.rejected() || m.failsProbes() || m.held() || m.paused())
}

func count(members []*member, match func(*member) bool) (n int) {
	for _, m := range members {
		if match(m) {
			n++
		}
	}
	return n
}

func filter(members []*member, match func(*member) bool) (out []*member) {
	for _, m := range members {
		if match(m) {
			out = append(out, m)
		}
	}
	return out
}

func kept(m *member) bool     { return m.cause == causeNone }
func budgeted(m *member) bool { return m.cause.budgeted() }
func outdated(m *member) bool { return m.cause == causeOutdated }
