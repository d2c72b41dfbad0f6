package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func (a *app) rotateCommand() *cobra.Command {
	var w waiting
	pool := &cobra.Command{
		Use:   "pool NAME",
		Short: "Replace every proxy of a pool",
		Long:  "Replace every proxy of a pool. Each old proxy is drained after a new one is ready.",
		Args:  cobra.ExactArgs(1), ValidArgsFunction: a.complete(&v1alpha1.ProxyPoolList{}),
		RunE: func(cmd *cobra.Command, args []string) error { return a.rotatePool(cmd, args[0], w) },
	}
	proxy := &cobra.Command{
		Use:   "proxy NAME",
		Short: "Replace one Managed proxy",
		Long:  "Replace one Managed proxy. A pool gets a new member first; any other proxy is drained and gets a new instance.",
		Args:  cobra.ExactArgs(1), ValidArgsFunction: a.complete(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) error { return a.rotateProxy(cmd, args[0], w) },
	}
	w.register(pool)
	w.register(proxy)
	return parent("rotate", "Replace proxies to get new exits", pool, proxy)
}

// replaceRequest returns a new value for the replace annotation.
func replaceRequest() string { return time.Now().UTC().Format(time.RFC3339Nano) }

func (a *app) rotatePool(cmd *cobra.Command, name string, w waiting) error {
	c, namespace, err := a.kube(cmd.Context())
	if err != nil {
		return err
	}
	var pool v1alpha1.ProxyPool
	if err := get(cmd.Context(), c, namespace, name, &pool); err != nil {
		return err
	}
	patch, template := kube.MergeFrom(pool.DeepCopy()), &pool.Spec.Template.Metadata
	if template.Annotations == nil {
		template.Annotations = map[string]v1alpha1.AnnotationValue{}
	}
	template.Annotations[v1alpha1.AnnotationReplace] = v1alpha1.AnnotationValue(replaceRequest())
	a.warnAboutProvider(cmd.Context(), c, &pool)
	if err := c.Patch(cmd.Context(), &pool, patch); err != nil {
		return a.writeFailed(cmd.Context(), c, &pool, err)
	}
	return a.awaitPool(cmd, c, &pool, w, "Started to rotate")
}

func (a *app) rotateProxy(cmd *cobra.Command, name string, w waiting) error {
	c, namespace, err := a.kube(cmd.Context())
	if err != nil {
		return err
	}
	var proxy v1alpha1.Proxy
	if err := get(cmd.Context(), c, namespace, name, &proxy); err != nil {
		return err
	}
	if proxy.Spec.Rotating != nil {
		return usagef("%s rotates and has no single exit to replace; epx ban --session moves a session to another exit", name)
	}
	if !proxy.Managed() {
		return usagef("%s is an External proxy, which only its vendor can replace; epx ban takes it out of use", name)
	}
	patch, request := kube.MergeFrom(proxy.DeepCopy()), replaceRequest()
	metav1.SetMetaDataAnnotation(&proxy.ObjectMeta, v1alpha1.AnnotationReplace, request)
	if err := c.Patch(cmd.Context(), &proxy, patch); err != nil {
		return a.writeFailed(cmd.Context(), c, billedAs(&proxy), err)
	}
	if w.no {
		fmt.Fprintf(cmd.OutOrStdout(), "Started to replace the proxy %s.\n", name)
		return nil
	}
	err = a.await(cmd.Context(), w.timeout, func(ctx context.Context) (progress, error) {
		var now v1alpha1.Proxy
		err := c.Get(ctx, kube.ObjectKeyFromObject(&proxy), &now)
		switch {
		case proxy.PoolRef() != nil && apierrors.IsNotFound(err):
			return progress{done: true}, nil
		case proxy.PoolRef() != nil:
			wait := progress{done: now.DeletionTimestamp != nil, text: awaitedMember(ctx, c, &proxy)}
			return explainProxies(ctx, c, wait, namespace, kube.MatchingLabels{v1alpha1.LabelPool: proxy.PoolRef().Name}), err
		}
		replaced := now.Status.Instance != nil && (proxy.Status.Instance == nil || now.Status.Instance.Attempt > proxy.Status.Instance.Attempt)
		wait := progress{done: replaced && now.Status.Phase == v1alpha1.PhaseReady, text: whyNotReady(&now)}
		return explainProxies(ctx, c, wait, namespace, kube.MatchingFields{"metadata.name": name}), err
	})
	if err != nil {
		return a.withBillingNotice(cmd.Context(), c, billedAs(&proxy), err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Replaced the proxy %s.\n", name)
	return nil
}

// awaitedMember says that the pool of p has not replaced it yet, and why if the pool reports a fault.
func awaitedMember(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) string {
	var pool v1alpha1.ProxyPool
	text := "waiting for a new member of the pool " + p.PoolRef().Name
	if c.Get(ctx, kube.ObjectKey{Namespace: p.Namespace, Name: p.PoolRef().Name}, &pool) != nil {
		return text
	}
	if fault := poolFault(&pool); fault != nil {
		text += ": " + fault.Message
	}
	return text
}

// billedAs returns what must be deleted to be rid of the instance of p. A pool would replace a deleted member.
func billedAs(p *v1alpha1.Proxy) kube.Object {
	if ref := p.PoolRef(); ref != nil {
		return &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: ref.Name}}
	}
	return p
}
