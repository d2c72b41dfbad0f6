package importer

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// memory is the destination of a list without a cluster. It has the objects of one source, by name.
type memory struct {
	proxies map[string]*v1alpha1.Proxy
	secrets map[string]*corev1.Secret
	// changed gets all objects after each change, unless it is nil.
	changed func([]*v1alpha1.Proxy, []*corev1.Secret)
}

func newMemory() *memory {
	return &memory{proxies: map[string]*v1alpha1.Proxy{}, secrets: map[string]*corev1.Secret{}}
}

func sortedByName[T metav1.Object](objects map[string]T) []T {
	return slices.SortedFunc(maps.Values(objects), func(a, b T) int { return cmp.Compare(a.GetName(), b.GetName()) })
}

func (m *memory) load(context.Context, string) (state, error) {
	return state{
		proxies: sortedByName(m.proxies), secrets: sortedByName(m.secrets),
		proxyNames: sets.KeySet(m.proxies), secretNames: sets.KeySet(m.secrets), usedByOthers: sets.New[string](),
	}, nil
}

func (m *memory) apply(_ context.Context, p *plan) error {
	for _, s := range p.createSecrets {
		m.secrets[s.Name] = s
	}
	for _, proxy := range p.createProxies {
		m.proxies[proxy.Name] = proxy
	}

	for _, u := range p.updateProxies {
		m.proxies[u.after.Name] = u.after
	}
	for _, proxy := range p.deleteProxies {
		delete(m.proxies, proxy.Name)
	}

	for _, s := range p.deleteSecrets {
		delete(m.secrets, s.Name)
	}
	if m.changed != nil && len(p.edits()) > 0 {
		m.deliver()
	}
	return nil
}

func (m *memory) deliver() { m.changed(sortedByName(m.proxies), sortedByName(m.secrets)) }
