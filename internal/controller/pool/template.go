package pool

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// defaultPlacement is the name of the one placement of a pool that lists none.
const defaultPlacement = "default"

// template is a pool's template with one placement laid over it. It shares memory with the pool and
// must not be changed.
type template struct {
	name   string
	weight int
	// hash identifies the fields that cannot be changed without a new instance.
	hash string
	// checkHash identifies the health check, and fieldsHash the other fields that are updated in place.
	checkHash, fieldsHash string

	labels, annotations map[string]string
	spec                v1alpha1.ProxySpec
}

func templatesOf(pool *v1alpha1.ProxyPool) []*template {
	placements := pool.Spec.Placements
	if len(placements) == 0 {
		placements = []v1alpha1.PoolPlacement{{Name: defaultPlacement}}
	}

	out := make([]*template, len(placements))
	for i, p := range placements {
		out[i] = newTemplate(pool, p)
	}
	return out
}

func newTemplate(pool *v1alpha1.ProxyPool, p v1alpha1.PoolPlacement) *template {
	from := pool.Spec.Template.Spec
	t := &template{
		name: p.Name, weight: int(ptr.Deref(p.Weight, 1)),
		labels: plain(pool.Spec.Template.Metadata.Labels), annotations: plain(pool.Spec.Template.Metadata.Annotations),
		// replaceUnhealthyAfter is left out, because the pool applies it within its hourly budget.
		spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeManaged, Provider: cmp.Or(p.Provider, from.Provider),
			Placement: overlay(from.Placement, p.Placement),
			CloudInit: from.CloudInit, Port: from.Port, Auth: from.Auth,
			MaxConcurrentLeases: from.MaxConcurrentLeases, HealthCheck: from.HealthCheck,
			TLS: from.TLS, Tier: from.Tier, Price: from.Price, Attributes: map[string]v1alpha1.AttributeValue{},
		},
	}

	maps.Copy(t.spec.Attributes, from.Attributes)
	maps.Copy(t.spec.Attributes, p.Attributes)
	if _, stated := t.labels[labelNoBackup]; !stated {
		t.labels[labelNoBackup] = v1alpha1.LabelValueTrue
		t.annotations[annotationNoBackup] = pool.Name
	}

	t.annotations[v1alpha1.AnnotationPoolKeys] = templateKeys{
		sorted(t.labels), sorted(t.annotations), sorted(t.spec.Attributes),
	}.String()
	t.hash = instanceHash(&t.spec, t.annotations[v1alpha1.AnnotationReplace])
	t.spec.Attributes[v1alpha1.AttributePool] = v1alpha1.AttributeValue(pool.Name)
	t.labels[v1alpha1.LabelPool], t.labels[v1alpha1.LabelPoolPlacement], t.labels[v1alpha1.LabelPoolTemplateHash] = pool.Name, t.name, t.hash
	t.checkHash = hashOf(t.spec.HealthCheck)
	t.fieldsHash = hashOf([]any{
		t.labels, t.annotations, t.spec.Attributes, t.spec.LeaseCap(), t.spec.Tier, t.spec.Price,
	})
	return t
}

func overlay(base, over *v1alpha1.Placement) *v1alpha1.Placement {
	if base == nil || over == nil {
		return cmp.Or(over, base)
	}
	return &v1alpha1.Placement{
		Region: cmp.Or(over.Region, base.Region), Zone: cmp.Or(over.Zone, base.Zone),
		MachineType: cmp.Or(over.MachineType, base.MachineType), Image: cmp.Or(over.Image, base.Image),
	}
}

// instanceHash is stored on members. If it changed for an existing spec, an upgrade would replace
// every pool.
func instanceHash(s *v1alpha1.ProxySpec, replace string) string {
	place, init, auth := ptr.Deref(s.Placement,
		v1alpha1.Placement{}), ptr.Deref(s.CloudInit, v1alpha1.CloudInit{}), ptr.Deref(s.Auth, v1alpha1.Auth{})
	secret := ptr.Deref(init.SecretRef, v1alpha1.SecretKeyRef{})
	h := sha256.New()
	for _, field := range []string{
		s.Provider, place.Region, place.Zone, place.MachineType, place.Image, strconv.Itoa(int(s.ListenPort())),
		init.Inline, secret.Name, secret.SecretKey(), auth.SecretRef.Name, replace,
	} {
		fmt.Fprintf(h, "%d:%s", len(field), field)
	}

	if s.TLS != nil {
		fmt.Fprintf(h, "tls:%s", s.TLS.SecretRef.Name)
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

// namePrefix is followed by the ordinal. It depends on the UID, so that a pool does not collide
// with the members of a deleted or orphaning pool of the same name.
func namePrefix(pool *v1alpha1.ProxyPool) string {
	return fmt.Sprintf("%s-%.2x-", pool.Name, sha256.Sum256([]byte(pool.UID)))
}

// ordinalOf returns the number at the end of a member's name, or 0 if the pool did not name it.
func ordinalOf(prefix string, p *v1alpha1.Proxy) int64 {
	if ordinal, err := strconv.ParseInt(strings.TrimPrefix(p.Name, prefix), 10, 53); err == nil {
		return ordinal
	}
	return 0
}

// newMember returns the Proxy to create.
func (t *template) newMember(pool *v1alpha1.ProxyPool, name string) *v1alpha1.Proxy {
	owner := metav1.NewControllerRef(pool, v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
	p := &v1alpha1.Proxy{
		Namespace: pool.Namespace, Name: name, Labels: maps.Clone(t.labels), Annotations: maps.Clone(t.annotations),
		OwnerReferences: []metav1.OwnerReference{*owner},
		Spec:            *t.spec.DeepCopy(),
	}
	p.Annotations[v1alpha1.AnnotationPoolCheckHash] = t.checkHash
	p.Annotations[v1alpha1.AnnotationPoolFieldsHash] = t.fieldsHash
	return p
}

// templateKeys is the value of v1alpha1.AnnotationPoolKeys.
type templateKeys struct {
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
	Attributes  []string `json:"attributes,omitempty"`
}

func (k templateKeys) String() string {
	text, _ := json.Marshal(k) //nolint:errchkjson // strings always encode
	return string(text)
}

func plain[V ~string](in map[string]V) map[string]string {
	out := make(map[string]string, len(in))
	for k, v := range in {
		out[k] = string(v)
	}
	return out
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
