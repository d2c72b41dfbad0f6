package pool

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/billing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
)

// RotateOptions are the inputs of epx rotate.
type RotateOptions struct {
	*factory.Factory
	name    string
	waiting await.Flags
}

// NewRotate returns the command epx rotate, with its subcommands for a pool and a proxy.
func NewRotate(f *factory.Factory) *cobra.Command {
	o := &RotateOptions{Factory: f}
	pool := &cobra.Command{
		Use:   "pool NAME",
		Short: "Replace every proxy of a pool",
		Long:  "Replace every proxy of a pool. Each old proxy is drained after a new one is ready.",
		Args:  cmdline.OneName, ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyPoolList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			return runRotatePool(cmd.Context(), o)
		},
	}

	proxy := &cobra.Command{
		Use:   "proxy NAME",
		Short: "Replace one Managed proxy",
		Long:  "Replace one Managed proxy. A pool gets a new member first; any other proxy is drained and gets a new instance.",
		Args:  cmdline.OneName, ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			return runRotateProxy(cmd.Context(), o)
		},
	}

	o.waiting.Register(pool)
	o.waiting.Register(proxy)
	return cmdline.Parent("rotate", "Replace proxies to get new exits", pool, proxy)
}

func runRotatePool(ctx context.Context, o *RotateOptions) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	var pool v1alpha1.ProxyPool
	if err := objects.Get(ctx, c, namespace, o.name, &pool); err != nil {
		return err
	}

	patch, template := kube.MergeFrom(pool.DeepCopy()), &pool.Spec.Template.Metadata
	if template.Annotations == nil {
		template.Annotations = map[string]v1alpha1.AnnotationValue{}
	}
	template.Annotations[v1alpha1.AnnotationReplace] = v1alpha1.AnnotationValue(replaceRequest())
	advice.WarnAboutProvider(ctx, o.Notes, c, &pool)
	if err := c.Patch(ctx, &pool, patch); err != nil {
		return billing.WriteFailed(ctx, o.Installation, c, &pool, err)
	}
	return awaitPool(ctx, o.Factory, c, &pool, o.waiting, "Started to rotate")
}

func runRotateProxy(ctx context.Context, o *RotateOptions) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	var proxy v1alpha1.Proxy
	if err := objects.Get(ctx, c, namespace, o.name, &proxy); err != nil {
		return err
	}
	if proxy.Spec.Rotating != nil {
		return exit.Usagef("%s rotates and has no single exit to replace; epx ban --session moves a session to another exit", o.name)
	}
	if !proxy.Managed() {
		return exit.Usagef("%s is an External proxy, which only its vendor can replace; epx ban takes it out of use",
			o.name)
	}

	patch, request := kube.MergeFrom(proxy.DeepCopy()), replaceRequest()
	metav1.SetMetaDataAnnotation(&proxy.ObjectMeta, v1alpha1.AnnotationReplace, request)
	if err := c.Patch(ctx, &proxy, patch); err != nil {
		return billing.WriteFailed(ctx, o.Installation, c, billedAs(&proxy), err)
	}
	if o.waiting.NoWait {
		fmt.Fprintf(o.Out, "Started to replace the proxy %s.\n", o.name)
		return nil
	}

	err = await.Until(ctx, o.Factory, o.waiting.Timeout, func(ctx context.Context) (await.Progress, error) {
		var now v1alpha1.Proxy
		err := c.Get(ctx, kube.ObjectKeyFromObject(&proxy), &now)
		switch {
		case proxy.PoolRef() != nil && apierrors.IsNotFound(err):
			return await.Progress{Done: true}, nil
		case proxy.PoolRef() != nil:
			wait := await.Progress{Done: now.DeletionTimestamp != nil, Text: awaitedMember(ctx, c, &proxy)}
			return await.ExplainProxies(ctx, c, wait, namespace, kube.MatchingLabels{
				v1alpha1.LabelPool: proxy.PoolRef().Name,
			}), err
		}

		replaced := now.Status.Instance != nil &&
			(proxy.Status.Instance == nil || now.Status.Instance.Attempt > proxy.Status.Instance.Attempt)
		wait := await.Progress{
			Done: replaced && now.Status.Phase == v1alpha1.PhaseReady,
			Text: objects.WhyNotReady(&now),
		}
		return await.ExplainProxies(ctx, c, wait, namespace, kube.MatchingFields{"metadata.name": o.name}), err
	})
	if err != nil {
		return billing.WithNotice(ctx, o.Installation, c, billedAs(&proxy), err)
	}
	fmt.Fprintf(o.Out, "Replaced the proxy %s.\n", o.name)
	return nil
}

// replaceRequest returns a new value for the replace annotation.
func replaceRequest() string { return time.Now().UTC().Format(time.RFC3339Nano) }

// awaitedMember says that the pool of p has not replaced it yet, and why if the pool reports a fault.
func awaitedMember(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) string {
	var pool v1alpha1.ProxyPool
	text := "waiting for a new member of the pool " + p.PoolRef().Name
	if c.Get(ctx, kube.ObjectKey{Namespace: p.Namespace, Name: p.PoolRef().Name}, &pool) != nil {
		return text
	}
	if fault := objects.PoolFault(&pool); fault != nil {
		text += ": " + fault.Message
	}
	return text
}

// billedAs returns what must be deleted to be rid of the instance of p. A pool would replace a
// deleted member.
func billedAs(p *v1alpha1.Proxy) kube.Object {
	if ref := p.PoolRef(); ref != nil {
		return &v1alpha1.ProxyPool{Namespace: p.Namespace, Name: ref.Name}
	}
	return p
}
