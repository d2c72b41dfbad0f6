package pool

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// pool leaves the validation of values to the API server, whose messages name the field.
func (o *CreateOptions) pool() (*v1alpha1.ProxyPool, error) {
	spec := v1alpha1.ProxyTemplateSpec{
		Provider: o.provider, MaxConcurrentLeases: o.given.Number("max-concurrent-leases", o.maxLeases),
		Attributes: map[string]v1alpha1.AttributeValue{},
		Tier:       o.prices.SpecTier(),
		Price:      o.prices.SpecPrice(),
		Placement:  objects.UnlessZero(o.placement),
		Port:       o.given.Number("port", o.port),
		HealthCheck: objects.UnlessZero(v1alpha1.HealthCheck{
			URL: o.probeURL, Interval: o.given.Duration("probe-interval", o.probeInterval), ObserveExit: o.observeExit,
		}),
	}

	for key, value := range o.attributes {
		spec.Attributes[key] = v1alpha1.AttributeValue(value)
	}
	pool := &v1alpha1.ProxyPool{
		APIVersion: v1alpha1.GroupVersion().String(), Kind: v1alpha1.KindProxyPool,
		Name: o.name,
		Spec: v1alpha1.ProxyPoolSpec{Template: v1alpha1.ProxyTemplate{Spec: spec},
			Rotation: objects.UnlessZero(v1alpha1.Rotation{
				AfterBans:  o.given.Number("rotate-after-bans", o.afterBans),
				MaxPerHour: o.given.Number("rotate-max-per-hour", o.maxPerHour),
				MaxAge:     o.given.Duration("rotate-after", o.maxAge),
			})},
	}

	if o.given("fallback-machine-type") {
		if o.fallbackType == "" {
			return nil, exit.Usagef("--fallback-machine-type is empty")
		}
		pool.Spec.Placements = []v1alpha1.PoolPlacement{
			{Name: "preferred"},
			{Name: "fallback", Weight: new(int32(0)), Placement: &v1alpha1.Placement{MachineType: o.fallbackType}},
		}
	}
	return pool, o.size.apply(o.given, &pool.Spec)
}

// completeTemplate adds and checks what depends on the type of the provider, and returns the
// Secrets that it has generated for the pool.
func (o *CreateOptions) completeTemplate(ctx context.Context, pool *v1alpha1.ProxyPool) ([]*corev1.Secret, error) {
	spec := &pool.Spec.Template.Spec
	if o.runsOnThisHost(ctx, spec.Provider) {
		o.applyDemoDefaults(spec)
		o.avoidTakenPort(ctx, spec)
	}

	vm := objects.VMOptions{CloudInit: o.cloudInit, NoAuth: o.noAuth, DryRun: o.dryRun}
	if err := objects.CompleteVM(ctx, o.Factory, vm, spec); err != nil {
		return nil, err
	}
	if o.dryRun && !o.tls && cmp.Or(o.cloudInit, objects.CloudInitDefault) == objects.CloudInitDefault {
		o.keepStoredCloudInit(ctx, spec)
	}

	certificate, err := o.encrypt(ctx, spec)
	secrets := []*corev1.Secret{o.credentials(pool), certificate}
	return slices.DeleteFunc(secrets, func(s *corev1.Secret) bool { return s == nil }), err
}

// runsOnThisHost reports whether a provider of epx up is of the type local. The instances of other
// types cannot reach a demo's site.
func (o *CreateOptions) runsOnThisHost(ctx context.Context, provider string) bool {
	dir, up, _ := o.Installation.Local()
	if up == nil {
		return false
	}
	// A provider has no ProviderHealth until its first check ends.
	providerType := cmp.Or(objects.ProviderType(ctx, o.Installation, provider),
		objects.ConfiguredProviderTypes(ctx, dir)[provider])
	return catalog.Lookup(providerType).Instance == catalog.Process
}

// applyDemoDefaults sets the fields for which a demo has other defaults, unless the user has given them.
func (o *CreateOptions) applyDemoDefaults(spec *v1alpha1.ProxyTemplateSpec) {
	demo := o.Installation.Demo()
	if demo == nil {
		return
	}

	check := ptr.Deref(spec.HealthCheck, v1alpha1.HealthCheck{})
	if !o.given("probe-url") {
		check.URL = demo.ProbeURL
	}
	check.Interval = cmp.Or(check.Interval, v1alpha1.NewDuration(demo.ProbeInterval))
	spec.HealthCheck = &check
	spec.Port = cmp.Or(spec.Port, &demo.Port)
}
