package cli

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// vendorOptions are the resolved flags of create vendor.
type vendorOptions struct {
	waiting
	proxy *v1alpha1.Proxy
	// credentials are the data of the Secret, or nil to keep it.
	credentials map[string][]byte
	// check is nil without --check-url.
	check *url.URL
	// budget is nil without --budget.
	budget *v1alpha1.Budget
	// prices are the tier and the prices as given.
	prices pricing.Flags
	// preset is empty without --preset.
	preset string
}

func (a *app) createVendorCommand() *cobra.Command {
	var v vendorFlags
	cmd := &cobra.Command{
		Use:   "vendor NAME [--endpoint URL]",
		Short: "Add a vendor's endpoint with many exits",
		Long: `Add a residential or mobile vendor's endpoint as a rotating Proxy with the
attribute source=NAME, and wait for its first health check. The account's
user:pass comes from --endpoint, --credentials-file or ` + envVendorCredentials + `,
and goes into the Secret NAME-auth.

Other flags override the preset. Without {id} in a template and without --ports,
the vendor is taken to choose another exit for each connection. A RESPONSE is a
status, which can be followed by a part of the reason phrase or by HEADER: TEXT.

Running the command again replaces the vendor's settings with the new flags, and
prints what changes. The credentials and the budget stay unless you give new ones,
and so do other fields that you have set on the Proxy, such as a cordon. Repeating
the same --budget does not undo a lower limit. To change one setting, use epx edit.
Without --endpoint, the command replaces only the credentials.`,
		Example: `  epx create vendor acme --preset oxylabs --endpoint gate.vendor.example:7777 --credentials-file acme.txt \
    --price-per-gb 4 --budget 20/day
  epx create vendor other --endpoint socks5://gate.other.example:1080 --credentials-file other.txt \
    --username-template '{username}[-country-{country}]-session-{id}' --choice country=de,us \
    --exhausted '407 X-Error: traffic limit'`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if !cmd.Flags().Changed("endpoint") {
				return a.renewVendor(cmd, args[0], &v)
			}
			if err := a.demoDefaults(cmd); err != nil {
				return err
			}
			o := vendorOptions{waiting: v.waiting, prices: v.prices, preset: v.preset}
			if o.proxy, err = v.proxy(cmd, args[0]); err != nil {
				return err
			}
			if o.check, err = v.check(cmd); err != nil {
				return err
			}
			if o.budget, err = v.budget(args[0]); err != nil {
				return err
			}
			if o.budget != nil {
				warn(a.notes, smallVolumeWarnings(o.budget)...)
			}
			if v.dryRun && v.checkURL != "" {
				warn(a.notes, "--check-url is skipped with --dry-run, because it needs the vendor in a running gateway")
			}
			if v.dryRun {
				return a.printVendor(cmd, &v, &o)
			}
			if v.showSecrets {
				return usagef("--show-secrets needs --dry-run")
			}
			if o.credentials, err = v.credentials(cmd, &o.proxy.Spec); err != nil {
				return err
			}
			return a.createVendor(cmd, &o)
		},
	}
	v.register(cmd)
	return cmd
}

// printVendor prints the objects of a dry run.
func (a *app) printVendor(cmd *cobra.Command, v *vendorFlags, o *vendorOptions) error {
	var items []any
	if v.showSecrets && !v.noAuth {
		data, err := v.credentials(cmd, &o.proxy.Spec)
		if err != nil {
			return err
		}
		if data == nil {
			return errNoVendorCredentials
		}
		items = append(items, vendorSecretManifest(o.proxy, data))
	}
	if o.budget != nil {
		items = append(items, o.budget)
	}
	if len(items) > 0 {
		return a.printManifests(cmd.OutOrStdout(), append(items, manifestOf(o.proxy))...)
	}
	if a.output == "" {
		a.output = "yaml"
	}
	return a.print(cmd.OutOrStdout(), manifestOf(o.proxy), nil)
}

// manifestOf leaves out the status.
func manifestOf(p *v1alpha1.Proxy) map[string]any {
	return map[string]any{"apiVersion": p.APIVersion, "kind": p.Kind, "metadata": p.ObjectMeta, "spec": p.Spec}
}

func (a *app) createVendor(cmd *cobra.Command, o *vendorOptions) error {
	ctx := cmd.Context()
	c, namespace, err := a.kube(ctx)
	if err != nil {
		return err
	}
	o.proxy.Namespace = namespace
	before, err := existingVendor(ctx, c, o.proxy)
	if err != nil {
		return err
	}
	p, secret, err := writeVendor(ctx, c, a.notes, o, before)
	if err != nil {
		return err
	}
	a.noteAboutVendor(ctx, c, p)
	warn(a.notes, vendorWarnings(o, before, p, budgetsCovering(ctx, c, p))...)
	return a.finishVendor(cmd, c, o, before, p, secret)
}

// finishVendor waits for the stored vendor p, checks it and prints the result. before is nil for a new vendor.
func (a *app) finishVendor(cmd *cobra.Command, c kube.Client, o *vendorOptions, before, p *v1alpha1.Proxy, secret *corev1.Secret) error {
	ctx := cmd.Context()
	existed := before != nil
	result := "Created the vendor " + p.Name + "."
	if existed {
		result = "Updated the vendor " + p.Name + "."
	}
	if !o.no {
		fmt.Fprintln(a.notes, result, "Waiting for its health check.")
		err := a.await(ctx, o.timeout, func(ctx context.Context) (progress, error) {
			return pollVendor(ctx, c, p, secret, existed)
		})
		warn(a.notes, notApplied(p.Status.Conditions)...)
		if err == nil && o.budget != nil {
			err = a.awaitCoverage(ctx, c, o.budget, o.timeout)
		}
		if err != nil {
			return err
		}
		if o.check == nil && keepsOldVerdict(before, p) {
			result += " Its last health check can be older than the change, so test it with --check-url or epx doctor."
		} else {
			result = fmt.Sprintf("The vendor %s is ready. Select it with %s=%[1]s.", p.Name, attributeSource)
		}
	}
	if o.check != nil {
		if err := a.checkVendor(ctx, p, o.check); err != nil {
			return fmt.Errorf("the vendor %s exists, but failed the check with %s: %w", p.Name, shown(o.check), err)
		}
	}
	p.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
	p.ManagedFields = nil
	return a.print(cmd.OutOrStdout(), p, func() { fmt.Fprintln(cmd.OutOrStdout(), result) })
}

// existingVendor returns the stored Proxy with the name of p, or nil. One that this command must not change is an error.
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

// keepsOldVerdict reports whether after can be Healthy without a probe of its templates, because a change of them resets no verdict.
func keepsOldVerdict(before, after *v1alpha1.Proxy) bool {
	return before != nil && meta.IsStatusConditionTrue(before.Status.Conditions, v1alpha1.ConditionHealthy) &&
		!equality.Semantic.DeepEqual(before.Spec.Rotating, after.Spec.Rotating)
}

// noteAboutVendor names what is valid but may not be what the user meant.
func (a *app) noteAboutVendor(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) {
	if !fleet.RotatingSpec(p.Spec.Rotating).KeepsSessions() {
		fmt.Fprintf(a.notes, "Without {id} in a template or --ports, sessions do not use %s, because the vendor chooses each exit.\n", p.Name)
	}
	var imported v1alpha1.ProxyList
	err := c.List(ctx, &imported, kube.InNamespace(p.Namespace), kube.MatchingLabels{v1alpha1.LabelSource: p.Name}, kube.Limit(1))
	if err == nil && len(imported.Items) > 0 {
		fmt.Fprintf(a.notes, "Warning: %s=%s also selects an imported list. Delete that with epx delete source %[2]s.\n", attributeSource, p.Name)
	}
}

// vendorProgress waits for a verdict about the credentials in secret, which can be nil. A bad verdict ends the wait at once only for a new
// Proxy, because that of an existing one can be older than the change.
func vendorProgress(p *v1alpha1.Proxy, secret *corev1.Secret, existed bool) (progress, error) {
	healthy := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy)
	if healthy == nil || p.Status.ObservedGeneration < p.Generation {
		return progress{text: "the operator has not seen the change yet"}, nil
	}
	text := fmt.Sprintf("the vendor %s is not ready: %s", p.Name, whyNotReady(p))
	switch {
	case !meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionProvisioned):
		return progress{text: text, stuck: true}, nil
	case healthy.Status == metav1.ConditionUnknown:
		return progress{text: healthy.Message}, nil
	case secret != nil && !verdictIsAbout(p, secret):
		return progress{text: "the new credentials have not passed a health check; the old ones stay in use for up to two minutes"}, nil
	case healthy.Status == metav1.ConditionTrue:
		return progress{done: true}, nil
	case existed:
		return progress{text: text, stuck: true}, nil
	}
	return progress{}, &exitError{exitFailed, fmt.Errorf("%s\nThe operator keeps trying. Run this command again to change the vendor", text)}
}

func verdictIsAbout(p *v1alpha1.Proxy, secret *corev1.Secret) bool {
	credentials, _, err := fleet.CredentialsOf(p, secret, nil)
	return err == nil && credentials.Revision == p.Status.CredentialRevision
}

func findVendor(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	var p v1alpha1.Proxy
	if err := get(ctx, c, namespace, name, &p); err != nil {
		return doomed{}, err
	}
	if p.Labels[v1alpha1.LabelVendor] != p.Name {
		return doomed{}, notFoundf("the proxy %s was not made by epx create vendor; use epx delete proxy", p.Name)
	}
	budget, err := vendorBudget(ctx, c, &p)
	return doomed{objects: []kube.Object{&p}, labels: kube.MatchingLabels{v1alpha1.LabelVendor: p.Name}, budget: budget}, err
}
