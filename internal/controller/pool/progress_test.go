package pool

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// progress returns the type of the pool's condition for kstatus, or "".
func (w *world) progress() string {
	return w.condition(v1alpha1.ConditionReconciling).Type + w.condition(v1alpha1.ConditionStalled).Type
}

func TestProgress_RotationIsNoDeployment(t *testing.T) {
	t.Parallel()
	w := started(t, `{replicas: 4, rotation: {maxAge: 10m, maxPerHour: 5}}`)
	for range 120 {
		w.step(resync)
		want(t, "condition", w.progress(), "")
	}
	w.wantReason(v1alpha1.ConditionRotationBlocked, v1alpha1.PoolReasonBudgetExhausted, "")
}

func TestProgress_FailedProbesStallOnlyAfterTheProvisioningTimeout(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 2`)
	w.edit(`template: {spec: {placement: {image: bad}}}`)
	w.run(settings.ProvisioningTimeout - time.Minute)
	want(t, "while the member may be booting", w.progress(), v1alpha1.ConditionReconciling)
	w.run(3 * time.Minute)
	want(t, "after the timeout", w.progress(), v1alpha1.ConditionStalled)
	w.edit(`template: {spec: {placement: {image: good}}}`)
	want(t, "error", w.reconcile(), nil)
	want(t, "in the first status of the corrected spec", w.progress(), v1alpha1.ConditionReconciling)
	w.settle()
	want(t, "at the end", w.progress(), "")
}

func TestProgress_AFallbackOrASpentBudgetNeverStalls(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `{replicas: 2, placements: [{name: a, provider: missing}, {name: b}]}`)
	w.probesPaused = true
	for range 120 {
		w.step(resync)
		want(t, "condition", w.progress(), v1alpha1.ConditionReconciling)
	}
}

func TestBackup_AnUpgradeLabelsMembersInPlace(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 3`)
	old := w.names(isReady)
	for _, name := range old {
		w.change(name, func(p *v1alpha1.Proxy) {
			delete(p.Labels, labelNoBackup)
			p.Annotations = map[string]string{v1alpha1.AnnotationPoolKeys: "{}"}
		})
	}

	w.run(time.Minute)
	want(t, "labelled members", w.names(func(p *v1alpha1.Proxy) bool { return p.Labels[labelNoBackup] == "true" }), old)
	want(t, "creations", len(w.created), 0)
}

func TestBackup_AnOrphanKeepsOnlyTheUsersLabel(t *testing.T) {
	t.Parallel()
	for _, stated := range []string{"", "true", "false"} {
		w := started(t, `replicas: 1`)
		if stated != "" {
			w.edit(`template: {metadata: {labels: {` + labelNoBackup + `: "` + stated + `"}}}`)
			w.settle()
		}

		name := w.names(isReady)[0]
		w.change(name, func(p *v1alpha1.Proxy) { p.OwnerReferences = nil })
		w.run(time.Minute)
		want(t, "label", w.proxies[name].Labels[labelNoBackup], stated)
		w.wantReason(v1alpha1.ConditionUnownedProxies, v1alpha1.PoolReasonRestoredOrOrphaned, name)
	}
}

func TestProgress_ALateSecretCostsNoMember(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `replicas: 2`)
	w.secretMissing = true
	w.run(settings.ProvisioningTimeout + time.Minute)
	want(t, "without the Secret", w.progress(), v1alpha1.ConditionStalled)
	w.secretMissing = false
	w.settle()
	want(t, "with it", w.progress(), "")
	want(t, "causes of deletions", len(w.deleted), 0)
}
