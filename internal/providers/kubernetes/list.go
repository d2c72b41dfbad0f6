package kubernetes

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// pageSize keeps a page of Pods at a few MiB.
const pageSize = 500

// ListByTag lists the Pods and Secrets with this installation's ownership labels in every
// configured namespace. Namespaces that cannot be read are reported in Listing.Unread. If no
// namespace can be read, it returns an error.
func (p *Provider) ListByTag(ctx context.Context) (provider.Listing, error) {
	ctx = p.calling(ctx, "list", "")
	listing, err := p.list(ctx)
	return listing, calllog.Listed(logger(ctx), listing, err)
}

func (p *Provider) list(ctx context.Context) (provider.Listing, error) {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	var out provider.Listing
	var first error
	scopes := p.scopes()
	for _, namespace := range scopes {
		found, err := p.listIn(ctx, namespace)
		if err == nil {
			out.Instances = append(out.Instances, found...)
			continue
		}

		if first == nil {
			first = err
		}
		out.Unread = append(out.Unread, namespace)
	}

	if len(out.Unread) == len(scopes) {
		return provider.Listing{}, p.fail("list", "", first)
	}
	return out, nil
}

// scopes returns the namespaces that must be listed separately. An empty name means all namespaces.
func (p *Provider) scopes() []string {
	switch {
	case p.config.Namespace != "":
		return []string{p.config.Namespace}
	case len(p.config.Namespaces) > 0:
		return p.config.Namespaces
	}
	return []string{metav1.NamespaceAll}
}

// listIn lists the instances in one namespace. It reads Secrets before Pods, so that an instance
// that is created during the listing appears with its Pod and not as a leftover Secret.
func (p *Provider) listIn(ctx context.Context, namespace string) ([]provider.Instance, error) {
	found := map[string]provider.Instance{}
	for next := ""; ; {
		page := &corev1.SecretList{}
		if err := p.api.list(ctx, secrets, namespace, p.page(next), page); err != nil {
			return nil, err
		}

		for i := range page.Items {
			if inst := p.rest(&page.Items[i].ObjectMeta); p.listed(inst) {
				found[inst.ID] = inst
			}
		}

		if next = page.Continue; next == "" {
			break
		}
	}

	for next := ""; ; {
		page := &corev1.PodList{}
		if err := p.api.list(ctx, pods, namespace, p.page(next), page); err != nil {
			return nil, err
		}

		for i := range page.Items {
			if inst := p.ofPod(&page.Items[i]); p.listed(*inst) {
				found[inst.ID] = *inst
			}
		}

		if next = page.Continue; next == "" {
			break
		}
	}

	out := make([]provider.Instance, 0, len(found))
	for _, id := range slices.Sorted(maps.Keys(found)) {
		out = append(out, found[id])
	}
	return out, nil
}

func (p *Provider) page(next string) metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: selector(p.owner), Limit: p.pageSize, Continue: next}
}

// listed reports whether inst belongs to this installation and has an ID that this provider accepts.
func (p *Provider) listed(inst provider.Instance) bool {
	_, err := p.placeOf("list", inst.ID)
	return err == nil && p.owner.Owns(inst.Marks)
}

// rest describes an instance for which a list found only the Secret. If the Secret is new, the Pod
// may not have been created yet. If the Secret is old, the Pod is gone.
func (p *Provider) rest(o *metav1.ObjectMeta) provider.Instance {
	// Once the Secret is older than the longest time that a Create can take, a missing Pod will
	// never appear.
	if age := (provider.Ref{RequestedAt: o.CreationTimestamp.Time}); p.window.Passed(age) {
		return ofRest(o)
	}

	inst := describe(o)
	inst.State, inst.Message = provider.StateProvisioning, nothingYet
	return inst
}
