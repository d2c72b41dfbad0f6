package fleet

import (
	"maps"
	"reflect"
	"runtime/debug"
	"sync"
	"testing"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/lru"
	"sigs.k8s.io/randfill"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Compact loses only the managed fields, for any Proxy.
func TestCompactLosesNothingButManagedFields(t *testing.T) {
	transform := Compact()
	f := randfill.NewWithSeed(1).NilChance(0.3).NumElements(0, 3)
	for range 500 {
		var p v1alpha1.Proxy
		f.Fill(&p)
		want := p.DeepCopy()
		want.ManagedFields = nil
		got, err := transform(&p)
		if err != nil || !equality.Semantic.DeepEqual(got, want) {
			t.Fatalf("%v, %v, want %v", got, err, want)
		}
	}

	pod := &corev1.Pod{
		Name: "a", ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "kubectl"}},
	}
	if got, err := transform(pod); err != nil || got != any(pod) || pod.ManagedFields != nil || pod.Name != "a" {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := transform("no object"); err != nil || got != "no object" {
		t.Errorf("%v, %v", got, err)
	}
}

// Compact keeps one copy of the parts that two Proxies have in common.
func TestCompactKeepsOneCopy(t *testing.T) {
	transform := Compact()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // see intern

	fresh := func(s string) string { return string([]byte(s)) }
	decoded := func() *v1alpha1.Proxy {
		p := &v1alpha1.Proxy{Spec: v1alpha1.ProxySpec{
			Provider:   fresh("cloud"),
			Attributes: map[string]v1alpha1.AttributeValue{fresh("country"): v1alpha1.AttributeValue(fresh("de"))},
		}}
		p.Spec.HealthCheck = &v1alpha1.HealthCheck{URL: "https://shop.example/"}
		p.Annotations = map[string]string{corev1.LastAppliedConfigAnnotation: "{}", v1alpha1.AnnotationReplace: "1"}
		p.Status.Conditions = []metav1.Condition{{Type: fresh("Ready"), Message: fresh("probed well")}}
		if _, err := transform(p); err != nil {
			t.Fatal(err)
		}
		return p
	}

	at := func(s string) *byte { return unsafe.StringData(s) }
	a, b := decoded(), decoded()
	if at(a.Spec.Provider) != at(b.Spec.Provider) ||
		at(string(a.Spec.Attributes["country"])) != at(string(b.Spec.Attributes["country"])) ||
		at(a.Status.Conditions[0].Message) != at(b.Status.Conditions[0].Message) {
		t.Error("both have a copy of their own")
	}
	if a.Spec.HealthCheck != b.Spec.HealthCheck ||
		!maps.Equal(b.Annotations, map[string]string{v1alpha1.AnnotationReplace: "1"}) {
		t.Errorf("health checks at %p and %p, annotations %v", a.Spec.HealthCheck, b.Spec.HealthCheck, b.Annotations)
	}

	for name := range a.Spec.Attributes {
		for other := range b.Spec.Attributes {
			if at(name) != at(other) {
				t.Error("both have a copy of the attribute's name")
			}
		}
	}
}

// Equal attributes share one map, and different attributes do not.
func TestEqualAttributesShareOneMap(t *testing.T) {
	parts := lru.New(maxAlike)
	shared := func(m map[string]string) map[string]string { share(parts, &m); return m }
	a, b := shared(map[string]string{
		"country": "de", "tier": "1",
	}), shared(map[string]string{"tier": "1", "country": "de"})
	if reflect.ValueOf(a).Pointer() != reflect.ValueOf(b).Pointer() {
		t.Error("two maps for the same attributes")
	}

	for _, other := range []map[string]string{{"country": "de"}, {"country": "de", "tier": "2"}, {}, nil} {
		if got := shared(other); !maps.Equal(got, other) {
			t.Errorf("%v for %v", got, other)
		}
	}
}

// TestCompactWritesToNothingThatIsShared, for the race detector: client-go transforms the objects
// of a streamed list twice, while those of the list before are being read.
func TestCompactWritesToNothingThatIsShared(t *testing.T) {
	var cached v1alpha1.Proxy
	randfill.NewWithSeed(1).NilChance(0).NumElements(1, 3).Fill(&cached)
	transform, listed := Compact(), cached.DeepCopy()
	var reader sync.WaitGroup
	defer reader.Wait()

	for i, p := range []*v1alpha1.Proxy{&cached, listed, listed} {
		if i == 2 {
			reader.Go(func() { cached.DeepCopy() })
		}
		if _, err := transform(p); err != nil {
			t.Fatal(err)
		}
	}
}
