package vendors

import (
	"context"
	"fmt"
	"net/url"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// vendor is what the checked flags describe.
type vendor struct {
	proxy *v1alpha1.Proxy
	// credentials are the data of the Secret, or nil to keep it.
	credentials map[string][]byte
	// check is nil without --check-url.
	check *url.URL
	// budget is nil without --budget.
	budget *v1alpha1.Budget
	// prices are the given tier and prices, with the stored ones for the missing flags.
	prices pricing.Flags
	// preset is empty without --preset.
	preset string
}

func (o *CreateOptions) create(ctx context.Context, wanted *vendor) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	wanted.proxy.Namespace = namespace
	before, err := existingVendor(ctx, c, wanted.proxy)
	if err != nil {
		return err
	}
	if err := o.setPrices(wanted, before); err != nil {
		return err
	}

	p, secret, err := writeVendor(ctx, c, o.Notes, wanted, before)
	if err != nil {
		return err
	}

	o.noteAboutVendor(ctx, c, p)
	output.Warn(o.Notes, vendorWarnings(wanted, before, p, budgetsCovering(ctx, c, p))...)
	return o.finish(ctx, c, wanted, before, p, secret)
}

// finish waits for the stored vendor p, checks it and prints the result. before is nil for a new vendor.
func (o *CreateOptions) finish(
	ctx context.Context, c kube.Client, wanted *vendor, before, p *v1alpha1.Proxy, secret *corev1.Secret,
) error {
	existed := before != nil
	result := "Created the vendor " + p.Name + "."
	if existed {
		result = "Updated the vendor " + p.Name + "."
	}

	if !o.waiting.NoWait {
		fmt.Fprintln(o.Notes, result, "Waiting for its health check.")
		err := await.Until(ctx, o.Factory, o.waiting.Timeout, func(ctx context.Context) (await.Progress, error) {
			return await.PollVendor(ctx, c, p, secret, existed)
		})
		output.Warn(o.Notes, objects.NotApplied(p.Status.Conditions)...)
		if err == nil && wanted.budget != nil {
			err = o.awaitCoverage(ctx, c, wanted.budget, o.waiting.Timeout)
		}

		if err != nil {
			return err
		}

		if wanted.check == nil && keepsOldVerdict(before, p) {
			result += " Its last health check can be older than the change, so test it with --check-url or epx doctor."
		} else {
			result = fmt.Sprintf("The vendor %s is ready. Select it with %s=%[1]s.", p.Name, attributeSource)
		}
	}

	if wanted.check != nil {
		if err := o.checkVendor(ctx, p, wanted.check); err != nil {
			return fmt.Errorf("the vendor %s exists, but failed the check with %s: %w",
				p.Name, output.RedactedURL(wanted.check), err)
		}
	}

	p.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
	p.ManagedFields = nil
	return o.Print(p, func() { fmt.Fprintln(o.Out, result) })
}

// existingVendor returns the stored Proxy with the name of p, or nil. One that this command must
// not change is an error.
func existingVendor(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) (*v1alpha1.Proxy, error) {
	var existing v1alpha1.Proxy
	if err := c.Get(ctx, kube.ObjectKeyFromObject(p), &existing); err != nil {
		return nil, kube.IgnoreNotFound(err)
	}
	if existing.Labels[v1alpha1.LabelVendor] != p.Name {
		return nil, fmt.Errorf("the proxy %s exists and was not made by epx create vendor; change it with epx edit, or choose another name", p.Name)
	}
	return &existing, nil
}

// keepsOldVerdict reports whether after can be Healthy without a probe of its templates, because a
// change of them resets no verdict.
func keepsOldVerdict(before, after *v1alpha1.Proxy) bool {
	return before != nil && meta.IsStatusConditionTrue(before.Status.Conditions, v1alpha1.ConditionHealthy) &&
		!equality.Semantic.DeepEqual(before.Spec.Rotating, after.Spec.Rotating)
}

// noteAboutVendor names what is valid but may not be what the user meant.
func (o *CreateOptions) noteAboutVendor(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) {
	if !fleet.RotatingSpec(p.Spec.Rotating).KeepsSessions() {
		fmt.Fprintf(o.Notes,
			"Without {id} in a template or --ports, sessions do not use %s, because the vendor chooses each exit.\n",
			p.Name)
	}

	var imported v1alpha1.ProxyList
	err := c.List(ctx, &imported, kube.InNamespace(p.Namespace),
		kube.MatchingLabels{v1alpha1.LabelSource: p.Name}, kube.Limit(1))
	if err == nil && len(imported.Items) > 0 {
		fmt.Fprintf(o.Notes,
			"Warning: %s=%s also selects an imported list. Delete that with epx delete source %[2]s.\n",
			attributeSource, p.Name)
	}
}
