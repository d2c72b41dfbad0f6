package importer

import (
	"maps"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// state is what a namespace holds before an import.
type state struct {
	// proxies and secrets belong to the source.
	proxies []*v1alpha1.Proxy
	secrets []*corev1.Secret
	// proxyNames and secretNames include the objects of others.
	proxyNames, secretNames sets.Set[string]
	// usedByOthers names the Secrets that Proxies outside the source refer to.
	usedByOthers sets.Set[string]
}

// plan lists the writes of an import in the order in which they are made.
type plan struct {
	source, namespace string

	createSecrets []*corev1.Secret
	createProxies []*v1alpha1.Proxy
	updateProxies []update
	deleteProxies []*v1alpha1.Proxy
	deleteSecrets []*corev1.Secret

	// unlisted counts the Proxies that are not in the list and stay.
	unchanged, unlisted int
}

type update struct{ before, after *v1alpha1.Proxy }

// edits returns the changes to Proxies.
func (p *plan) edits() (edits []change.Edit) {
	for _, proxy := range p.createProxies {
		edits = append(edits, change.Edit{After: proxy})
	}
	for _, u := range p.updateProxies {
		edits = append(edits, change.Edit{Before: u.before, After: u.after})
	}

	for _, proxy := range p.deleteProxies {
		edits = append(edits, change.Edit{Before: proxy})
	}
	return edits
}

// wanted is an entry of the list with the name of its Secret.
type wanted struct {
	target
	base     string
	settings settings
}

func newPlan(o *options, namespace string, current state, entries []proxylist.Entry) *plan {
	p := &plan{source: o.source, namespace: namespace}
	list := p.planSecrets(o, current, entries)
	leftover := p.planProxies(o, current, list)
	if !o.prune {
		p.unlisted = len(leftover)
		return p
	}

	used := current.usedByOthers.Clone()
	for _, proxy := range leftover {
		if o.spares != nil && o.spares(proxy.Name) {
			p.unlisted++
			used.Insert(targetOf(proxy).secret)
		} else {
			p.deleteProxies = append(p.deleteProxies, proxy)
		}
	}

	for _, w := range list {
		used.Insert(w.secret)
	}
	for _, s := range current.secrets {
		if !used.Has(s.Name) {
			p.deleteSecrets = append(p.deleteSecrets, s)
		}
	}
	return p
}

// planSecrets finds or plans a Secret for each entry that has credentials.
func (p *plan) planSecrets(o *options, current state, entries []proxylist.Entry) []wanted {
	secrets := make(map[credential]string, len(entries))
	for _, s := range current.secrets {
		if c := credentialOf(s); secrets[c] == "" && c.username != "" {
			secrets[c] = s.Name
		}
	}

	free := newNames(current.secretNames)
	list := make([]wanted, len(entries))
	for i, e := range entries {
		c := credential{e.Username, e.Password}
		if secrets[c] == "" && c.username != "" {
			secrets[c] = free.claim(baseName(p.source, c.public()))
			p.createSecrets = append(p.createSecrets, newSecret(p.namespace, secrets[c], p.source, c))
		}

		s := o.settings
		s.Attributes = maps.Clone(e.Attributes)
		s.Attributes[attributeSource] = p.source
		list[i] = wanted{
			target:   target{endpoint{e.Scheme, e.Host, e.Port}, secrets[c]},
			base:     baseName(p.source, e.Scheme, e.Host, strconv.Itoa(int(e.Port)), c.public()),
			settings: s,
		}
	}
	return list
}

// planProxies gives each entry a Proxy, and returns the source's Proxies that are left over.
func (p *plan) planProxies(o *options, current state, list []wanted) []*v1alpha1.Proxy {
	byTarget := map[target]*v1alpha1.Proxy{}
	for _, proxy := range current.proxies {
		if t := targetOf(proxy); byTarget[t] == nil {
			byTarget[t] = proxy
		}
	}
	kept := sets.New[string]()
	missing := make([]wanted, 0, max(len(list)-len(current.proxies), 0))
	for _, w := range list {
		if proxy := byTarget[w.target]; proxy != nil {
			kept.Insert(proxy.Name)
			p.keep(proxy, w)
		} else {
			missing = append(missing, w)
		}
	}

	// A Proxy whose password has changed is updated rather than replaced, so that it keeps its name
	// and the user's edits. That needs --prune, because otherwise the old password may be another
	// valid session. A Proxy that has lost its Secret has none.
	usable := sets.New("")
	for _, s := range current.secrets {
		usable.Insert(s.Name)
	}
	reusable := map[string][]*v1alpha1.Proxy{}
	for _, proxy := range current.proxies {
		if !kept.Has(proxy.Name) && (o.prune || !usable.Has(targetOf(proxy).secret)) {
			base := baseOf(p.source, proxy.Name)
			reusable[base] = append(reusable[base], proxy)
		}
	}
	free := newNames(current.proxyNames)
	inherited := sourcePricing(current.proxies)
	for _, w := range missing {
		if candidates := reusable[w.base]; len(candidates) > 0 {
			reusable[w.base] = candidates[1:]
			kept.Insert(candidates[0].Name)
			p.keep(candidates[0], w)
			continue
		}

		proxy := newProxy(p.namespace, free.claim(w.base), p.source)
		w.settings.Pricing = w.settings.Pricing.Or(inherited)
		w.applyTo(proxy)
		p.createProxies = append(p.createProxies, proxy)
	}

	var leftover []*v1alpha1.Proxy
	for _, proxy := range current.proxies {
		if !kept.Has(proxy.Name) {
			leftover = append(leftover, proxy)
		}
	}
	return leftover
}

// keep plans an update of proxy if it needs one.
func (p *plan) keep(proxy *v1alpha1.Proxy, w wanted) {
	after := proxy.DeepCopy()
	w.applyTo(after)
	if equality.Semantic.DeepEqual(proxy.Spec, after.Spec) && maps.Equal(proxy.Annotations, after.Annotations) {
		p.unchanged++
		return
	}
	p.updateProxies = append(p.updateProxies, update{proxy, after})
}

func (w wanted) applyTo(proxy *v1alpha1.Proxy) {
	w.target.applyTo(proxy)
	w.settings.applyTo(proxy)
}
