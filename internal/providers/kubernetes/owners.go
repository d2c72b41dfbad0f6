package kubernetes

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	kindProxy     = "Proxy"
	kindNamespace = "Namespace"
)

// needsNamespaceOwner reports whether a foreground deletion of the Pod's Proxy would delete the Pod
// before it is drained. Kubernetes' garbage collector spares an object that has another owner, so
// the Pod's namespace becomes that owner. The Proxy stays the controller, because kubectl drain and
// the cluster autoscaler do not evict a Pod that has none.
func needsNamespaceOwner(pod *corev1.Pod) bool {
	ownedBy := func(kind string) bool {
		return slices.ContainsFunc(pod.OwnerReferences, func(o metav1.OwnerReference) bool { return o.Kind == kind })
	}
	return ownedBy(kindProxy) && !ownedBy(kindNamespace)
}

// namespaceOwner returns an owner reference to the named namespace.
func (a *api) namespaceOwner(ctx context.Context, name string) (metav1.OwnerReference, error) {
	namespace := &corev1.Namespace{}
	err := a.rest.Get().MaxRetries(0).Resource(namespaces).Name(name).Do(quiet(ctx)).Into(namespace)
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: kindNamespace, Name: name, UID: namespace.UID}
	return owner, done(ctx, verbGet, namespaces, name, err)
}

// setNamespaceOwner adds the second owner to a Pod that is about to be created. A failure does not
// stop the creation, because the watcher adds the owner later.
func (p *Provider) setNamespaceOwner(ctx context.Context, pod *corev1.Pod) {
	if !needsNamespaceOwner(pod) {
		return
	}
	if owner, err := p.api.namespaceOwner(ctx, pod.Namespace); err == nil {
		pod.OwnerReferences = append(pod.OwnerReferences, owner)
	}
}

// patchNamespaceOwners adds the second owner to existing Pods, such as the Pods of earlier releases.
func (p *Provider) patchNamespaceOwners(ctx context.Context, lacking map[place]types.UID) {
	for at, uid := range lacking {
		if ctx.Err() != nil {
			return
		}
		// The failed request is logged, and the watcher's next list finds the Pod again.
		_ = p.patchNamespaceOwner(ctx, at, uid)
	}
}

func (p *Provider) patchNamespaceOwner(ctx context.Context, at place, uid types.UID) error {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	owner, err := p.api.namespaceOwner(ctx, at.namespace)
	if err != nil {
		return err
	}

	// The UID makes the patch fail on a successor of the same name.
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": uid, "ownerReferences": []metav1.OwnerReference{owner}},
	})
	if err != nil {
		return err
	}
	return p.api.patchPod(ctx, at, patch)
}
