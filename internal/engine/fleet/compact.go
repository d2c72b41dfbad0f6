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

// Compact returns an informer transform that reduces the memory of cached objects. It drops managed
// fields and kubectl's copy of the manifest, which make up half of an object and which this program
// never reads. It also lets Proxies share one copy of the parts that they have in common. A cached
// object may therefore be written back only with a patch, and be changed only in a deep copy. The
// transform is safe for concurrent use.
func Compact() func(any) (any, error) {
	parts := lru.New(maxAlike)
	return func(in any) (any, error) {
		if object, ok := in.(metav1.Object); ok {
			object.SetManagedFields(nil)
			// An object may be transformed a second time, when its annotations are already shared.
			// Deleting even an absent key counts as a write to the map, so check for the key first.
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

// maxAlike bounds the parts of objects that are cached for sharing. Evicting a part only costs memory.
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
	p.Status.Conditions = slices.Clone(p.Status.Conditions) // drops the spare capacity that the decoder has left

	for i := range p.Status.Conditions {
		c := &p.Status.Conditions[i]
		intern(&c.Type, (*string)(&c.Status), &c.Reason, &c.Message)
	}
}

// likeness is the cache key of a part of an object: a hash that is the same for equal values of the
// type T.
type likeness[T any] [sha256.Size]byte

// share replaces *part with an equal value from the cache parts, or else adds it to the cache. The
// value must not be changed afterwards.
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

// intern replaces each string with a shared copy, to save memory. No unique.Handle is kept, so a garbage
// collection can drop the shared copy from the table, and a later call then makes a new one.
func intern(all ...*string) {
	for _, s := range all {
		*s = unique.Make(*s).Value()
	}
}
