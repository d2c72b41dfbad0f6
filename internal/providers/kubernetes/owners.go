package kubernetes

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	kindProxy     = "Proxy"
	kindNamespace = "Namespace"
)

// needsNamespaceOwner reports whether the Pod's namespace is not yet among its owners. It must be one
// for either of two reasons:
//
//   - If the Proxy owns the Pod, a foreground deletion of the Proxy would delete the Pod before it is
//     drained. Kubernetes' garbage collector spares an object that has another owner.
//   - A Proxy in another namespace or cluster cannot own the Pod, and kubectl drain refuses to evict a
//     Pod without a controller. The namespace is then the controller.
func needsNamespaceOwner(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(pod.OwnerReferences, func(o metav1.OwnerReference) bool { return o.Kind == kindNamespace })
}

// namespaceOwner returns an owner reference to the named namespace.
func (a *api) namespaceOwner(ctx context.Context, name string) (metav1.OwnerReference, error) {
	namespace := &corev1.Namespace{}
	err := a.rest.Get().MaxRetries(0).Resource(namespaces).Name(name).Do(quiet(ctx)).Into(namespace)
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: kindNamespace, Name: name, UID: namespace.UID}
	return owner, done(ctx, verbGet, namespaces, name, err)
}

// ownerFor returns the owner reference that the Pod needs to its namespace.
func (p *Provider) ownerFor(ctx context.Context, pod *metav1.ObjectMeta) (metav1.OwnerReference, error) {
	owner, err := p.api.namespaceOwner(ctx, pod.Namespace)
	if metav1.GetControllerOfNoCopy(pod) == nil {
		owner.Controller = new(true)
	}
	return owner, err
}

// setNamespaceOwner adds that owner to a Pod that is about to be created. A failure does not
// stop the creation, because the watcher adds the owner later.
func (p *Provider) setNamespaceOwner(ctx context.Context, pod *corev1.Pod) {
	if owner, err := p.ownerFor(ctx, &pod.ObjectMeta); err == nil {
		pod.OwnerReferences = append(pod.OwnerReferences, owner)
	}
}

// patchNamespaceOwners adds that owner to existing Pods, such as the Pods of earlier releases.
func (p *Provider) patchNamespaceOwners(ctx context.Context, lacking map[place]*metav1.ObjectMeta) {
	for at, pod := range lacking {
		if ctx.Err() != nil {
			return
		}
		// The failed request is logged, and the watcher's next list finds the Pod again.
		_ = p.patchNamespaceOwner(ctx, at, pod)
	}
}

func (p *Provider) patchNamespaceOwner(ctx context.Context, at place, pod *metav1.ObjectMeta) error {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	owner, err := p.ownerFor(ctx, pod)
	if err != nil {
		return err
	}

	// The UID makes the patch fail on a successor of the same name.
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": pod.UID, "ownerReferences": []metav1.OwnerReference{owner}},
	})
	if err != nil {
		return err
	}
	return p.api.patch(ctx, pods, at, patch)
}
