package pool

import (
	"cmp"
	"errors"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// overrideFields is an admission policy that sets each kind of field that a pool updates in place.
func overrideFields(p *v1alpha1.Proxy) {
	p.Spec.HealthCheck = cmp.Or(p.Spec.HealthCheck, &v1alpha1.HealthCheck{})
	p.Spec.HealthCheck.FailureThreshold = new(int32(5))
	p.Spec.MaxConcurrentLeases = new(int32(7))
	p.Spec.Tier = 3
	p.Spec.Price = &v1alpha1.Price{PerHour: "0.1"}
	p.Spec.Attributes["country"] = "policy"
	p.Labels["team"] = "policy"
	p.Annotations["owner"] = "policy"
}

// startedWithAdmission returns a settled pool of three members, which overrideFields has changed.
func startedWithAdmission(t *testing.T) *world {
	w := newWorld(t, `{replicas: 3, rotation: {maxPerHour: 1},
	  template: {metadata: {labels: {team: shop}, annotations: {owner: shop}}, spec: {attributes: {country: de}}}}`)
	w.admit = overrideFields
	w.settle()
	want(t, "members created", len(w.created), 3)
	w.created = nil
	return w
}

// upgrade removes the hashes that earlier releases did not record, and restarts the operator.
func (w *world) upgrade() {
	for name := range w.proxies {
		w.change(name, func(p *v1alpha1.Proxy) {
			delete(p.Annotations, v1alpha1.AnnotationPoolCheckHash)
			delete(p.Annotations, v1alpha1.AnnotationPoolFieldsHash)
		})
	}
	w.restart()
}

// wantNoWrites checks that a restarted operator leaves the pool and its members alone.
func (w *world) wantNoWrites(t *testing.T) {
	t.Helper()
	w.restart()
	before := w.writes
	w.run(10 * time.Minute)
	want(t, "writes", w.writes-before, 0)
}

func hasGoodCheck(p *v1alpha1.Proxy) bool { return isReady(p) && p.Spec.Probe().URL == "http://good/" }

func TestAdmission_ChangedFieldsCauseNoWrites(t *testing.T) {
	t.Parallel()
	w := startedWithAdmission(t)
	w.wantNoWrites(t)

	w.edit(`template: {spec: {attributes: {city: berlin}, healthCheck: {url: "http://good/"}}}`)
	w.settle()
	want(t, "members created to try the check", len(w.created), 1)
	want(t, "members with both changes",
		w.count(func(p *v1alpha1.Proxy) bool { return hasGoodCheck(p) && p.Spec.Attributes["city"] == "berlin" }),
		3)
	w.wantNoWrites(t)
}

func TestAdmission_AnUpgradeReplacesAMemberOnlyForAChangedTemplate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit    string
		created int
		follows func(*v1alpha1.Proxy) bool
	}{
		"no change": {`{}`, 0, isReady},
		"an attribute": {
			`template: {spec: {attributes: {city: berlin}}}`, 0,
			func(p *v1alpha1.Proxy) bool { return p.Spec.Attributes["city"] == "berlin" },
		},
		"the check": {`template: {spec: {healthCheck: {url: "http://good/"}}}`, 1, hasGoodCheck},
		"the image": {`template: {spec: {placement: {image: new}}}`, 3, hasImage("new")},
	} {
		for admission, start := range map[string]func(*testing.T) *world{
			"with admission":    startedWithAdmission,
			"without admission": func(t *testing.T) *world { return started(t, `replicas: 3`) },
		} {
			t.Run(name+" "+admission, func(t *testing.T) {
				t.Parallel()
				w := start(t)
				w.upgrade()
				w.edit(c.edit)
				w.settle()
				want(t, "members created", len(w.created), c.created)
				want(t, "members that follow the template", w.count(c.follows), 3)
				w.wantNoWrites(t)
			})
		}
	}
}

func TestAdmission_AnUpgradeWritesNothingIfTheMembersMatch(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 3`)
	w.upgrade()
	w.wantNoWrites(t)
}

func TestAdmission_ABadCheckAcrossAnUpgradeReachesNoReadyMember(t *testing.T) {
	t.Parallel()
	w := startedWithAdmission(t)
	old := w.names(isReady)
	w.upgrade()
	w.edit(`template: {spec: {healthCheck: {url: "http://bad/"}}}`)
	w.run(10 * time.Minute)
	want(t, "Ready members", w.names(isReady), old)
	w.edit(`template: {spec: {healthCheck: null}}`)
	w.settle()
	want(t, "members after the edit was undone", sorted(w.proxies), old)
}

func TestAdmission_ARejectedDryRunIsReportedAndReplacesNoMember(t *testing.T) {
	t.Parallel()
	w := startedWithAdmission(t)
	w.upgrade()
	w.fault = func(verb string, _ func() error) error {
		if verb == "dry run" {
			return apierrors.NewInternalError(errors.New("the webhook is down"))
		}
		return nil
	}

	w.run(time.Minute)
	w.wantReason(v1alpha1.ConditionUpToDate, v1alpha1.PoolReasonMemberRejected, "the webhook is down")
	w.fault = nil
	w.settle()
	want(t, "members created", len(w.created), 0)
}

func TestUpdate_APoolRestoresItsOwnMetadata(t *testing.T) {
	t.Parallel()
	w := started(t, `replicas: 1`)
	name := w.names(isReady)[0]
	original := w.proxies[name]
	w.changePool(func(p *v1alpha1.ProxyPool) { p.Finalizers = nil })

	for _, remove := range []func(*v1alpha1.Proxy){
		func(p *v1alpha1.Proxy) { delete(p.Labels, v1alpha1.LabelPool) },
		func(p *v1alpha1.Proxy) { delete(p.Labels, v1alpha1.LabelPoolPlacement) },
		func(p *v1alpha1.Proxy) { p.Annotations = nil },
	} {
		w.change(name, remove)
		w.step(resync)
		want(t, "labels", w.proxies[name].Labels, original.Labels)
		want(t, "annotations", w.proxies[name].Annotations, original.Annotations)
	}
	want(t, "the pool's finalizers", w.pool.Finalizers, []string{v1alpha1.FinalizerMembers})
}
