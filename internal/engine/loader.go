package engine

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/budgetstatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Loader gives an Engine its Proxies, Sites and Budgets when there is no cluster. The objects that
// it is given must be valid, and must have their namespaces set. It sets their UIDs and changes
// nothing else. It is safe for concurrent use.
type Loader struct {
	engine *Engine
	// siteCA has the PEM certificates that probes trust besides the system's root certificates.
	siteCA    []byte
	converter *fleet.Converter

	mu sync.Mutex
	// origins maps each Proxy to the origin, such as a list, that SetProxies was given for it.
	origins map[types.NamespacedName]string
}

// NewLoader returns a Loader for e, and gives e empty sets of Proxies, Sites and Budgets. siteCA
// can be nil.
func NewLoader(e *Engine, siteCA []byte) *Loader {
	l := &Loader{engine: e, siteCA: siteCA, converter: fleet.NewConverter(), origins: map[types.NamespacedName]string{}}
	l.SetSites(nil)
	l.SetBudgets(nil)
	return l
}

// setUID derives the UID from the kind, the namespace and the name, so that sessions, cooldowns and
// spending outlast an edit and a restart. Stores hold these UIDs, so the derivation must not change.
func setUID(kind string, o metav1.Object) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%s", kind, o.GetNamespace(), o.GetName()))
	o.SetUID(types.UID(hex.EncodeToString(sum[:16])))
}

func keyOf(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

// SetProxies replaces the Proxies that have come from origin, such as a list. It adds the new ones
// before it removes any. A Proxy whose Secret is missing or invalid gets no requests.
func (l *Loader) SetProxies(origin string, proxies []*v1alpha1.Proxy, secrets []*corev1.Secret) {
	l.mu.Lock()
	defer l.mu.Unlock()

	credentials := map[types.NamespacedName]*provider.Credentials{}
	for _, s := range secrets {
		setUID("Secret", s)
		credentials[keyOf(s)], _ = fleet.CredentialsFromSecret(s, true)
	}

	present := make(map[types.NamespacedName]bool, len(proxies))
	for _, p := range proxies {
		setUID("Proxy", p)
		var own *provider.Credentials
		if p.Spec.Auth != nil {
			own = credentials[types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Auth.SecretRef.Name}]
		}
		l.engine.Fleet.Apply(l.snapshot(p, own))
		l.origins[keyOf(p)] = origin
		present[keyOf(p)] = true
	}

	for key, from := range l.origins {
		if from == origin && !present[key] {
			l.engine.Fleet.Remove(key, l.engine.Fleet.Get(key).UID)
			delete(l.origins, key)
		}
	}
}

// snapshot converts p into the form that the fleet holds. It trusts the siteCA that p specifies,
// because without a cluster the only tenant is the user who has written p.
func (l *Loader) snapshot(p *v1alpha1.Proxy, credentials *provider.Credentials) *fleet.Proxy {
	next := l.converter.Snapshot(p, credentials, true)
	next.HasNoStatus = true
	if len(next.Probe.CABundle) == 0 {
		next.Probe.CABundle = l.siteCA
	} else if len(l.siteCA) > 0 {
		next.Probe.CABundle = slices.Concat(next.Probe.CABundle, []byte("\n"), l.siteCA)
	}
	return next
}

// SetSites replaces all Sites. It returns a warning for each part of a spec that has no effect.
func (l *Loader) SetSites(all []*v1alpha1.Site) (warnings []string) {
	specs := make([]*site.Spec, len(all))
	for i, s := range all {
		var omissions []string
		specs[i], omissions = sitestatus.TrustedSpec(s)
		for _, omission := range omissions {
			warnings = append(warnings, fmt.Sprintf("Site %s: %s", s.Name, omission))
		}
	}

	l.engine.Sites.Set(site.NewIndex(specs))
	return warnings
}

// SetBudgets replaces all Budgets.
func (l *Loader) SetBudgets(all []*v1alpha1.Budget) {
	var specs []*budget.Spec
	for _, b := range all {
		setUID(v1alpha1.KindBudget, b)
		specs = append(specs, budgetstatus.SpecOf(b))
	}
	budgetstatus.Publish(&l.engine.Budgets, specs)
}
