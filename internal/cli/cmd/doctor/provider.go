package doctor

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
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/cloudcheck"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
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

func (p *providerCheckFlags) register(f *factory.Factory, cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&p.name, "provider", "", "check the provider `NAME` instead")
	flags.StringVar(&p.placement.Region, "region", "",
		"`REGION` to check, as in create pool (default: the placements of the provider's pools)")
	flags.StringVar(&p.placement.Zone, "zone", "", "`ZONE` to check")
	flags.StringVar(&p.placement.MachineType, "machine-type", "", "machine `TYPE` to check")
	flags.StringVar(&p.placement.Image, "image", "", "`IMAGE` to check")
	flags.Int32Var(&p.port, "port", 0, "`PORT` that the firewall must open (default 3128)")
	flags.BoolVar(&p.create, "create", false, "also rent one VM from the provider, test it and delete it")
	flags.BoolVarP(&p.yes, "yes", "y", false, "rent the VM without asking")
	flags.StringVar(&p.probeURL, "probe-url", "",
		"`URL` that health checks fetch through the VM (default "+v1alpha1.DefaultProbeURL+")")
	flags.DurationVar(&p.timeout, "timeout", 10*time.Minute, "how long to wait for the VM to become ready")
	_ = cmd.RegisterFlagCompletionFunc("provider", f.CompleteNames(&v1alpha1.ProviderHealthList{}))
}

// check rejects flags that would have no effect.
func (p *providerCheckFlags) check(given cmdline.Given, hasURL bool) error {
	for _, rule := range []struct {
		flags   []string
		allowed bool
		problem string
	}{
		{[]string{"region", "zone", "machine-type", "image", "port", "create"}, given("provider"), "needs --provider"},
		{[]string{"yes", "probe-url", "timeout"}, p.create, "needs --provider and --create"},
		{
			[]string{"compare", "attr", "pool", "header", "inspect-allow-http"},
			!given("provider"),
			"cannot be combined with --provider",
		},
	} {
		for _, flag := range rule.flags {
			if given(flag) && !rule.allowed {
				return exit.Usagef("--%s %s", flag, rule.problem)
			}
		}
	}

	switch {
	case !given("provider"):
	case len(validation.IsDNS1123Subdomain(p.name)) > 0:
		return exit.Usagef("--provider must be the name of a provider in the providers file")
	case hasURL && !p.create:
		return exit.Usagef("with --provider, a URL needs --create")
	case given("port") && (p.port < 1 || p.port > 65535):
		return exit.Usagef("--port must be within 1 to 65535")
	case p.timeout < time.Second || p.timeout > time.Hour:
		return exit.Usagef("--timeout must be between 1s and 1h")
	}
	return nil
}

func (d *doctor) checkProvider(ctx context.Context) error {
	o, err := d.providerOptions(ctx)
	if err != nil {
		return err
	}

	report, err := cloudcheck.Run(ctx, o)
	rejection, rejected := errors.AsType[*client.APIError](err)
	switch {
	case rejected && rejection.Code == "forbidden":
		return exit.Unreachablef("%s; set DISCOVERY_TOKEN to it, or unset it to use that of epx up or of the cluster",
			rejection.Message)
	case rejected && rejection.Code == "unknown_provider":
		return exit.NotFoundf("the operator has no provider %s", o.Provider)
	case report == nil:
		return err
	}

	w := d.Out
	if err := cmp.Or(d.Print(report, func() { report.Print(w) }), err); err != nil || report.Passed {
		return err
	}
	return exit.Silent(exit.Failed)
}

func (d *doctor) providerOptions(ctx context.Context) (o cloudcheck.Options, err error) {
	p := &d.provider
	if d.client, err = d.Installation.API(ctx); err != nil {
		return o, err
	}

	c, namespace, err := d.client.Kube(ctx)
	if errors.Is(err, factory.ErrNoCluster) {
		return o, exit.Usagef("--provider also needs the cluster in which the operator at %s runs; pass --context or --kubeconfig",
			d.client.Where)
	}
	if err != nil {
		return o, err
	}

	o = cloudcheck.Options{Operator: d.client, Notes: d.Notes}
	if o.Provider, err = objects.ChooseProvider(ctx, c, p.name); err != nil {
		return o, err
	}

	d.warnOfTrials(ctx, c)
	cloudcheck.SweepSecrets(ctx, c, namespace)
	placed, portGiven := p.placement != v1alpha1.Placement{}, p.port != 0
	providerType := objects.ProviderType(ctx, d.Installation, p.name)
	if !objects.IsCloud(providerType) && providerType != "" {
		if placed || portGiven || p.create {
			return o, exit.Usagef("a provider of the type %s has only a health check; --create and the placement flags are for cloud providers",
				providerType)
		}
		o.Targets = []cloudcheck.Target{{}}
		return o, nil
	}

	if !placed && !p.create {
		var pools v1alpha1.ProxyPoolList
		if err := d.Installation.Objects().List(ctx, &pools); err != nil {
			fmt.Fprintf(d.Notes, "The pools could not be listed: %s\n", output.Printable(err.Error(), ""))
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

	spec := v1alpha1.ProxyTemplateSpec{
		Provider:  p.name,
		Placement: objects.UnlessZero(p.placement),
	}
	if placed || p.create {
		if err := objects.CompleteVM(ctx, d.Factory,
			objects.VMOptions{CloudInit: objects.CloudInitDefault}, &spec); err != nil {
			return o, err
		}
	}

	o.Targets = []cloudcheck.Target{{Placement: ptr.Deref(spec.Placement, v1alpha1.Placement{}), Port: p.port}}
	if p.create {
		o.Trial = d.trial(c, namespace, spec)
	}
	return o, nil
}

func (d *doctor) trial(c kube.Client, namespace string, from v1alpha1.ProxyTemplateSpec) *cloudcheck.Trial {
	p := &d.provider
	t := &cloudcheck.Trial{
		Kube: c, Namespace: namespace, Timeout: p.timeout,
		DeleteCommand: func(proxy kube.Object) string { return d.Installation.DeleteCommandLine("proxy", proxy) },
		Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeManaged, Provider: p.name, Placement: from.Placement,
			CloudInit: from.CloudInit, Port: objects.UnlessZero(p.port),
			HealthCheck: &v1alpha1.HealthCheck{URL: p.probeURL, Interval: v1alpha1.NewDuration(trialProbeInterval)},
		},
	}
	if t.URL = t.Spec.Probe().URL; d.site != nil {
		t.URL = d.site.String()
	}
	if !p.yes {
		t.Answers = d.In
	}
	return t
}

// warnOfTrials names the Proxies of other runs of --create. It says nothing to a user who may not
// list them.
func (d *doctor) warnOfTrials(ctx context.Context, c kube.Client) {
	var list v1alpha1.ProxyList
	_ = c.List(ctx, &list, kube.InNamespace(d.Namespace()), kube.HasLabels{v1alpha1.LabelLifetime})
	for _, p := range list.Items {
		state := "the operator deletes it at the age of " + p.Labels[v1alpha1.LabelLifetime]
		if p.DeletionTimestamp != nil {
			state = "it is being deleted (" + objects.WhyNotReady(&p) + ")"
		}
		fmt.Fprintf(d.Notes, "Warning: the Proxy %s of another run still exists; %s.\n",
			d.Installation.DisplayName(p.Namespace, p.Name), output.Printable(state, ""))
	}
}
