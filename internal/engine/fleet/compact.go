package fleet

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"unique"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Compact returns a transform that makes what informers keep small. It drops managed fields and kubectl's copy of the manifest,
// which are half of an object and which nobody here reads, and keeps once what the Proxies of a fleet have in common. So a cached
// object may be written back by a patch alone, and changed only in a deep copy. The transform is safe for concurrent use.
func Compact() func(any) (any, error) {
	parts := lru.New(maxAlike)
	return func(in any) (any, error) {
		if object, ok := in.(metav1.Object); ok {
			object.SetManagedFields(nil)
			// An object may come a second time, when its map is shared already, and to delete what is not there is a write.
			if _, ok := object.GetAnnotations()[corev1.LastAppliedConfigAnnotation]; ok { //nolint:staticcheck // needed, as said above
				delete(object.GetAnnotations(), corev1.LastAppliedConfigAnnotation)
			}
		}
		if p, ok := in.(*v1alpha1.Proxy); ok {
			compact(parts, p)
		}
		return in, nil
	}
}

// maxAlike bounds the parts that are remembered for sharing; to forget one only costs memory.
const maxAlike = 1024

func compact(parts *lru.Cache, p *v1alpha1.Proxy) {
	s := &p.Spec
	share(parts, &p.Labels)
	share(parts, &p.Annotations)
	share(parts, &p.Finalizers)
	share(parts, &p.OwnerReferences)
	share(parts, &s.Placement)
	share(parts, &s.CloudInit)
	share(parts, &s.HealthCheck)
	share(parts, &s.Attributes)
	if s.Endpoint != nil {
		share(parts, &s.Endpoint.TLS)
	}
	intern(&p.APIVersion, &p.Kind, &p.Namespace, &s.Provider, (*string)(&s.Mode), (*string)(&p.Status.Phase))
	if rec := p.Status.Instance; rec != nil && rec.Certificate != "" {
		intern(&rec.Certificate)
	}
	p.Status.Conditions = slices.Clone(p.Status.Conditions) // the decoder has left room for more
	for i := range p.Status.Conditions {
		c := &p.Status.Conditions[i]
		intern(&c.Type, (*string)(&c.Status), &c.Reason, &c.Message)
	}
}

// likeness is the same for equal parts of one type.
type likeness[T any] [sha256.Size]byte

// share exchanges a part for an equal one that was seen before. Nobody may change it afterwards.
func share[T any](parts *lru.Cache, part *T) {
	text, err := json.Marshal(part)
	if err != nil || string(text) == "null" {
		return
	}
	key := likeness[T](sha256.Sum256(text))
	seen, _ := parts.Get(key)
	if equal, ok := seen.(T); ok {
		*part = equal
		return
	}
	parts.Add(key, *part)
}

// intern exchanges strings for one copy of each; one more after each garbage collection, since no handle is kept.
func intern(all ...*string) {
	for _, s := range all {
		*s = unique.Make(*s).Value()
	}
}
