package pool

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// update applies the fields that need no new instance.
func (d *decision) update() {
	passed := d.checkPassed()
	for _, m := range d.members {
		// An outdated member keeps its attributes, because they may describe where its instance is.
		if m.placement == nil || d.full() {
			continue
		}

		// A member that fails its health check has nothing to lose by trying the new one.
		newCheck := m.staleCheck && (passed || m.failsProbes())
		unrecordedCheck := !m.staleCheck && !m.placement.wroteCheck(m.Proxy)
		if !newCheck && !unrecordedCheck && m.placement.wroteFields(m.Proxy) {
			continue
		}

		next := m.placement.withFields(m.Proxy)
		if newCheck {
			next.Spec.HealthCheck = m.placement.spec.HealthCheck.DeepCopy()
		}
		if newCheck || !m.staleCheck {
			next.Annotations[v1alpha1.AnnotationPoolCheckHash] = m.placement.checkHash
		}
		d.updates = append(d.updates, update{m.Proxy, next})
	}
}

// hashOf returns the hash that a member records of some fields. If it changed for existing fields, an
// upgrade would take that for a change of the template.
func hashOf(fields any) string {
	text, _ := json.Marshal(fields) //nolint:errchkjson // the API's types always encode
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// wroteCheck reports whether the pool has written this template's health check to p. Without a recorded
// hash, as on the members of earlier releases, only the health check itself can show that.
func (t *template) wroteCheck(p *v1alpha1.Proxy) bool {
	if hash, recorded := p.Annotations[v1alpha1.AnnotationPoolCheckHash]; recorded {
		return hash == t.checkHash
	}
	return sameCheck(&p.Spec, &t.spec)
}

// wroteFields is like wroteCheck for the fields that withFields sets. A member that has them all gets no
// hash until something changes, because any write would expose it to newer admission rules.
func (t *template) wroteFields(p *v1alpha1.Proxy) bool {
	if hash, recorded := p.Annotations[v1alpha1.AnnotationPoolFieldsHash]; recorded {
		// The pool lists and counts its members by these two labels, so it restores them in any case.
		return hash == t.fieldsHash && p.Labels[v1alpha1.LabelPool] == t.labels[v1alpha1.LabelPool] &&
			p.Labels[v1alpha1.LabelPoolPlacement] == t.name
	}
	return contains(p.Labels, t.labels) && contains(p.Annotations, t.annotations) &&
		contains(p.Spec.Attributes, t.spec.Attributes) &&
		p.Spec.LeaseCap() == t.spec.LeaseCap() && p.Spec.Tier == t.spec.Tier && ptr.Equal(p.Spec.Price, t.spec.Price)
}

// sameCheck reports whether two specs are probed alike, even if only one of them spells out a default.
func sameCheck(a, b *v1alpha1.ProxySpec) bool {
	// The first comparison decides for nearly every member, and allocates nothing.
	return reflect.DeepEqual(a.HealthCheck, b.HealthCheck) || equality.Semantic.DeepEqual(a.Probe(), b.Probe())
}

// withFields returns a copy of p with the template's labels, annotations, attributes, cap, tier and
// price. Keys that did not come from the template are kept.
func (t *template) withFields(p *v1alpha1.Proxy) *v1alpha1.Proxy {
	var old templateKeys
	// without a readable list, no key is removed
	_ = json.Unmarshal([]byte(p.Annotations[v1alpha1.AnnotationPoolKeys]), &old)
	next, spec := p.DeepCopy(), t.spec.DeepCopy()
	next.Labels, next.Annotations = merged(next.Labels, old.Labels,
		t.labels), merged(next.Annotations, old.Annotations, t.annotations)
	next.Spec.Attributes, next.Spec.MaxConcurrentLeases = merged(next.Spec.Attributes,
		old.Attributes, spec.Attributes), spec.MaxConcurrentLeases
	next.Spec.Tier = spec.Tier
	next.Spec.Price = spec.Price
	next.Annotations[v1alpha1.AnnotationPoolFieldsHash] = t.fieldsHash
	return next
}

func contains[V comparable](m, part map[string]V) bool {
	for k, v := range part {
		if got, ok := m[k]; !ok || got != v {
			return false
		}
	}
	return true
}

func merged[V any](m map[string]V, remove []string, add map[string]V) map[string]V {
	if m == nil {
		m = map[string]V{}
	}
	for _, k := range remove {
		delete(m, k)
	}
	maps.Copy(m, add)
	return m
}
