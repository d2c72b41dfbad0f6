package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cloudcheck"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// trialProbeInterval is short, so that the status soon names the cause if the VM does not serve.
const trialProbeInterval = 5 * time.Second

// providerCheckFlags are the flags of doctor --provider.
type providerCheckFlags struct {
	name, probeURL string
	placement      v1alpha1.Placement
	port           int32
	create, yes    bool
	timeout        time.Duration
}

func (p *providerCheckFlags) register(a *app, cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&p.name, "provider", "", "check the provider `NAME` instead")
	f.StringVar(&p.placement.Region, "region", "", "`REGION` to check, as in create pool (default: the placements of the provider's pools)")
	f.StringVar(&p.placement.Zone, "zone", "", "`ZONE` to check")
	f.StringVar(&p.placement.MachineType, "machine-type", "", "machine `TYPE` to check")
	f.StringVar(&p.placement.Image, "image", "", "`IMAGE` to check")
	f.Int32Var(&p.port, "port", 0, "`PORT` that the firewall must open (default 3128)")
	f.BoolVar(&p.create, "create", false, "also rent one VM from the provider, test it and delete it")
	f.BoolVarP(&p.yes, "yes", "y", false, "rent the VM without asking")
	f.StringVar(&p.probeURL, "probe-url", "", "`URL` that health checks fetch through the VM (default "+v1alpha1.DefaultProbeURL+")")
	f.DurationVar(&p.timeout, "timeout", 10*time.Minute, "how long to wait for the VM to become ready")
	_ = cmd.RegisterFlagCompletionFunc("provider", a.complete(&v1alpha1.ProviderHealthList{}))
}

// check rejects flags that would have no effect.
func (p *providerCheckFlags) check(cmd *cobra.Command, hasURL bool) error {
	given := cmd.Flags().Changed
	for _, rule := range []struct {
		flags   []string
		allowed bool
		problem string
	}{
		{[]string{"region", "zone", "machine-type", "image", "port", "create"}, given("provider"), "needs --provider"},
		{[]string{"yes", "probe-url", "timeout"}, p.create, "needs --provider and --create"},
		{[]string{"compare", "attr", "pool", "header", "inspect-allow-http"}, !given("provider"), "cannot be combined with --provider"},
	} {
		for _, flag := range rule.flags {
			if given(flag) && !rule.allowed {
				return usagef("--%s %s", flag, rule.problem)
			}
		}
	}
	switch {
	case !given("provider"):
	case len(validation.IsDNS1123Subdomain(p.name)) > 0:
		return usagef("--provider must be the name of a provider in the providers file")
	case hasURL && !p.create:
		return usagef("with --provider, a URL needs --create")
	case given("port") && (p.port < 1 || p.port > 65535):
		return usagef("--port must be within 1 to 65535")
	case p.timeout < time.Second || p.timeout > time.Hour:
		return usagef("--timeout must be between 1s and 1h")
	}
	return nil
}

func (d *doctor) checkProvider(cmd *cobra.Command) error {
	o, err := d.providerOptions(cmd)
	if err != nil {
		return err
	}
	report, err := cloudcheck.Run(cmd.Context(), o)
	rejection, rejected := errors.AsType[*client.APIError](err)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return unreachablef("the operator is older than epx and cannot check a provider; upgrade the installation, or restart epx up")
	case rejected && rejection.Code == "forbidden":
		return unreachablef("%s; set DISCOVERY_TOKEN to it, or unset it to use that of epx up or of the cluster", rejection.Message)
	case rejected && rejection.Code == "unknown_provider":
		return notFoundf("the operator has no provider %s", o.Provider)
	case report == nil:
		return err
	}
	w := cmd.OutOrStdout()
	if err := cmp.Or(d.print(w, report, func() { report.Print(w) }), err); err != nil || report.Passed {
		return err
	}
	return &exitError{code: exitFailed}
}

func (d *doctor) providerOptions(cmd *cobra.Command) (o cloudcheck.Options, err error) {
	ctx, p := cmd.Context(), &d.provider
	if d.client, err = d.api(ctx); err != nil {
		return o, err
	}
	if _, up, _ := d.local(); up != nil && up.Serves() {
		return o, servedError(up)
	}
	if !d.client.hasKube {
		return o, usagef("--provider also needs the cluster in which the operator at %s runs; pass --context or --kubeconfig", d.client.where)
	}
	c, namespace, err := d.kube(ctx)
	if err != nil {
		return o, err
	}
	o = cloudcheck.Options{Operator: d.client, Notes: d.notes}
	if o.Provider, err = chooseProvider(ctx, c, p.name); err != nil {
		return o, err
	}
	d.warnOfTrials(ctx, c)
	cloudcheck.SweepSecrets(ctx, c, namespace)
	placed, portGiven := p.placement != v1alpha1.Placement{}, p.port != 0
	providerType := d.providerType(cmd.Context(), p.name)
	if _, cloud := placementDefaults[providerType]; !cloud && providerType != "" {
		if placed || portGiven || p.create {
			return o, usagef("a provider of the type %s has only a health check; --create and the placement flags are for cloud providers", providerType)
		}
		o.Targets = []cloudcheck.Target{{}}
		return o, nil
	}
	if !placed && !p.create {
		var pools v1alpha1.ProxyPoolList
		if err := d.listVisible(ctx, &pools); err != nil {
			fmt.Fprintf(d.notes, "The pools could not be listed: %s\n", printable(err.Error(), ""))
		}
		o.Targets = cloudcheck.PoolTargets(pools.Items, p.name)
	}
	for i := range o.Targets {
		if portGiven {
			o.Targets[i].Port = p.port
		}
	}
	if len(o.Targets) > 0 {
		return o, nil
	}
	spec := v1alpha1.ProxyTemplateSpec{Provider: p.name, Placement: unlessZero(p.placement), TLS: &v1alpha1.ProxyTLS{}}
	if placed || p.create {
		if err := d.completeVM(cmd, &poolFlags{cloudInit: cloudInitDefault}, &spec); err != nil {
			return o, err
		}
	}
	o.Targets = []cloudcheck.Target{{Placement: ptr.Deref(spec.Placement, v1alpha1.Placement{}), Port: p.port}}
	if p.create {
		o.Trial = d.trial(cmd, c, namespace, spec)
	}
	return o, nil
}

func (d *doctor) trial(cmd *cobra.Command, c kube.Client, namespace string, from v1alpha1.ProxyTemplateSpec) *cloudcheck.Trial {
	p := &d.provider
	t := &cloudcheck.Trial{
		Kube: c, Namespace: namespace, Timeout: p.timeout,
		DeleteCommand: func(proxy kube.Object) string { return d.deleteCommandLine("proxy", proxy) },
		Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeManaged, Provider: p.name, Placement: from.Placement, CloudInit: from.CloudInit, Port: unlessZero(p.port),
			HealthCheck: &v1alpha1.HealthCheck{URL: p.probeURL, Interval: v1alpha1.NewDuration(trialProbeInterval)},
		},
	}
	if t.URL = t.Spec.Probe().URL; d.site != nil {
		t.URL = d.site.String()
	}
	if !p.yes {
		t.Answers = cmd.InOrStdin()
	}
	return t
}

// warnOfTrials names the Proxies of other runs of --create. It says nothing to a user who may not list them.
func (d *doctor) warnOfTrials(ctx context.Context, c kube.Client) {
	var list v1alpha1.ProxyList
	_ = c.List(ctx, &list, kube.InNamespace(d.namespace), kube.HasLabels{v1alpha1.LabelLifetime})
	for _, p := range list.Items {
		state := "the operator deletes it at the age of " + p.Labels[v1alpha1.LabelLifetime]
		if p.DeletionTimestamp != nil {
			state = "it is being deleted (" + whyNotReady(&p) + ")"
		}
		fmt.Fprintf(d.notes, "Warning: the Proxy %s of another run still exists; %s.\n", d.displayName(p.Namespace, p.Name), printable(state, ""))
	}
}
