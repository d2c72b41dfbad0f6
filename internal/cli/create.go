package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/wait"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
)

// strictFields makes the API server reject a field that an older CustomResourceDefinition lacks, instead of dropping it.
const strictFields = kube.FieldValidation(metav1.FieldValidationStrict)

// poolFlags are the flags of create pool.
type poolFlags struct {
	size
	waiting
	provider, cloudInit, authSecret, probeURL string
	placement                                 v1alpha1.Placement
	attributes                                attributes
	prices                                    pricing.Flags
	port, maxLeases, afterBans, maxPerHour    int32
	maxAge, probeInterval                     time.Duration
	observeExit, noAuth, tls, dryRun          bool
}

func (a *app) createCommand() *cobra.Command {
	var p poolFlags
	cmd := &cobra.Command{
		Use:   "pool NAME",
		Short: "Create a pool of proxies and wait until it is ready",
		Long: `Create a pool of proxies and wait until it is ready. The proxies get generated
credentials, in the Secret NAME-auth. For the fields that have no flag, print
the pool with --dry-run, edit it and use epx apply. A dry run leaves out the
Secrets that exist.`,
		Example: `  epx create pool de --provider hetzner --region fsn1 --replicas 3 --attr country=de --rotate-after-bans 1
  epx create pool burst --min 0 --max 50`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.createPool(cmd, args[0], &p) },
	}
	p.size.register(cmd, 1)
	p.waiting.register(cmd)
	f := cmd.Flags()
	f.StringVar(&p.provider, "provider", "", "`NAME` of a provider in the providers file (default: the only one)")
	f.Var(&p.attributes, "attr", "attribute by which crawlers select these proxies; can be repeated")
	f.StringVar(&p.placement.Region, "region", "", "the provider's `REGION`")
	f.StringVar(&p.placement.Zone, "zone", "", "the provider's `ZONE` or host")
	f.StringVar(&p.placement.MachineType, "machine-type", "", "the provider's machine `TYPE`")
	f.StringVar(&p.placement.Image, "image", "", "the provider's `IMAGE`")
	f.StringVar(&p.cloudInit, "cloud-init", "", "cloud-init `FILE` that installs the proxy on a VM, or none (default on VMs: the built-in Squid template, also named default)")
	f.Int32Var(&p.port, "port", 0, "`PORT` on which the proxies listen (default 3128)")
	f.StringVar(&p.authSecret, "auth-secret", "", "take the credentials from the Secret `NAME` instead of generating them")
	f.BoolVar(&p.noAuth, "no-auth", false, "give the proxies no credentials; the provider must restrict their clients")
	f.BoolVar(&p.tls, "tls", false, "encrypt the connections to the proxies, with a certificate that is generated into the Secret NAME-tls")
	f.Int32Var(&p.maxLeases, "max-concurrent-leases", 0, "maximum `NUMBER` of concurrent leases on each proxy (default: no limit)")
	p.prices.Register(f)
	f.Int32Var(&p.afterBans, "rotate-after-bans", 0, "replace a proxy after this `NUMBER` of reported bans")
	f.DurationVar(&p.maxAge, "rotate-after", 0, "replace a proxy at this age")
	f.Int32Var(&p.maxPerHour, "rotate-max-per-hour", 0, "maximum `NUMBER` of replacements per hour (default: the pool's size, and at least 10)")
	f.StringVar(&p.probeURL, "probe-url", "", "`URL` that health checks fetch through each proxy (default "+v1alpha1.DefaultProbeURL+")")
	f.DurationVar(&p.probeInterval, "probe-interval", 0, "time between health checks (default 30s)")
	f.BoolVar(&p.observeExit, "observe-exit", false, "learn each exit address from --probe-url, which must return the caller's address")
	f.BoolVar(&p.dryRun, "dry-run", false, "print the objects instead of creating them; epx apply --dry-run checks them")
	cmd.MarkFlagsMutuallyExclusive("auth-secret", "no-auth")
	_ = cmd.RegisterFlagCompletionFunc("provider", a.complete(&v1alpha1.ProviderHealthList{}))
	return parent("create", "Create a pool of proxies, a provider, a vendor, a site, a budget or a token",
		cmd, a.createProviderCommand(), a.createVendorCommand(), a.createSiteCommand(), a.createBudgetCommand(), createTokenCommand(a))
}

func (a *app) createPool(cmd *cobra.Command, name string, p *poolFlags) error {
	ctx := cmd.Context()
	if len(validation.IsDNS1123Label(name)) > 0 {
		return usagef("NAME must be lowercase letters, digits and hyphens, and begin and end with a letter or digit")
	}
	pool, err := p.pool(cmd, name)
	if err != nil {
		return err
	}
	certificate, err := p.encryption(pool)
	if err != nil {
		return err
	}
	secrets := slices.DeleteFunc([]*corev1.Secret{p.credentials(pool), certificate}, func(s *corev1.Secret) bool { return s == nil })
	if p.dryRun && p.provider != "" {
		if err := a.completeTemplate(cmd, p, &pool.Spec.Template.Spec); err != nil {
			return err
		}
		return a.printObjects(cmd, pool, secrets)
	}
	c, namespace, err := a.kube(ctx)
	if err != nil {
		return err
	}
	if pool.Spec.Template.Spec.Provider, err = chooseProvider(ctx, c, p.provider); err != nil {
		return err
	}
	if err := a.completeTemplate(cmd, p, &pool.Spec.Template.Spec); err != nil {
		return err
	}
	if p.dryRun {
		return a.printObjects(cmd, pool, secrets)
	}
	pool.Namespace = namespace
	if err := c.Create(ctx, pool.DeepCopy(), kube.DryRunAll, strictFields); apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("the pool %s already exists; change it with epx scale or epx edit, or choose another name", name)
	} else if err != nil {
		return err
	}
	a.warnAboutProvider(ctx, c, pool)
	for _, secret := range secrets {
		secret.Namespace = namespace
		if err := ensureSecret(ctx, c, secret); err != nil {
			return err
		}
	}
	if err := c.Create(ctx, pool); err != nil {
		return a.writeFailed(ctx, c, pool, err)
	}
	noteRotationLimit(a.notes, pool, "--rotate-max-per-hour")
	return a.awaitPool(cmd, c, pool, p.waiting, "Created")
}

// completeTemplate adds and checks what depends on the type of the provider.
func (a *app) completeTemplate(cmd *cobra.Command, p *poolFlags, spec *v1alpha1.ProxyTemplateSpec) error {
	if a.runsOnThisHost(cmd, spec.Provider) {
		if err := a.demoDefaults(cmd); err != nil {
			return err
		}
		spec.Port, spec.HealthCheck = p.probing(cmd)
		a.avoidTakenPort(cmd.Context(), spec)
	}
	if err := a.completeVM(cmd, p, spec); err != nil {
		return err
	}
	return a.checkEncryption(cmd, spec)
}

// runsOnThisHost reports whether a provider of epx up is of the type local. The instances of other types cannot reach a demo's site.
func (a *app) runsOnThisHost(cmd *cobra.Command, provider string) bool {
	dir, up, _ := a.local()
	if up == nil {
		return false
	}
	// A provider has no ProviderHealth until its first check ends.
	return cmp.Or(a.providerType(cmd.Context(), provider), providerTypes(cmd.Context(), dir)[provider]) == "local"
}

// demoDefaults makes the demo's site the default probe URL, because the demo's exits reach nothing else. The site's port is the
// default for proxies too: unlike 3128, it is known to be free on their addresses.
func (a *app) demoDefaults(cmd *cobra.Command) error {
	_, up, _ := a.local() // The command reports it if it needs a connection.
	if up == nil || up.Site == "" {
		return nil
	}
	port := up.Site[strings.LastIndex(up.Site, ":")+1:]
	// The site's front page shows the caller's address, so --observe-exit works with it.
	return setDefaults(cmd, map[string]string{"probe-url": up.Site + "/", "probe-interval": "5s", "port": port})
}

// setDefaults sets those of the flags that cmd has and the user has not given.
func setDefaults(cmd *cobra.Command, values map[string]string) (err error) {
	for name, value := range values {
		if f := cmd.Flags(); f.Lookup(name) != nil && !f.Changed(name) {
			err = errors.Join(err, f.Set(name, value))
		}
	}
	return err
}

// pool leaves the validation of values to the API server, whose messages name the field.
func (p *poolFlags) pool(cmd *cobra.Command, name string) (*v1alpha1.ProxyPool, error) {
	number := func(flag string, value *int32) *int32 {
		if !cmd.Flags().Changed(flag) {
			return nil
		}
		return value
	}
	spec := v1alpha1.ProxyTemplateSpec{
		Provider: p.provider, MaxConcurrentLeases: number("max-concurrent-leases", &p.maxLeases),
		Attributes: map[string]v1alpha1.AttributeValue{},
		Tier:       p.prices.SpecTier(),
		Price:      p.prices.SpecPrice(),
		Placement:  unlessZero(p.placement),
	}
	spec.Port, spec.HealthCheck = p.probing(cmd)
	for key, value := range p.attributes {
		spec.Attributes[key] = v1alpha1.AttributeValue(value)
	}
	pool := &v1alpha1.ProxyPool{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion().String(), Kind: v1alpha1.KindProxyPool},
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1alpha1.ProxyPoolSpec{Template: v1alpha1.ProxyTemplate{Spec: spec}, Rotation: unlessZero(v1alpha1.Rotation{
			AfterBans: number("rotate-after-bans", &p.afterBans), MaxPerHour: number("rotate-max-per-hour", &p.maxPerHour), MaxAge: givenDuration(cmd, "rotate-after", p.maxAge),
		})},
	}
	return pool, p.apply(cmd, &pool.Spec)
}

// probing returns the fields for which a demo has other defaults.
func (p *poolFlags) probing(cmd *cobra.Command) (port *int32, check *v1alpha1.HealthCheck) {
	if cmd.Flags().Changed("port") {
		port = &p.port
	}
	return port, unlessZero(v1alpha1.HealthCheck{URL: p.probeURL, Interval: givenDuration(cmd, "probe-interval", p.probeInterval), ObserveExit: p.observeExit})
}

func unlessZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}

// credentials makes pool refer to its Secret, and returns that Secret if it has to be generated.
func (p *poolFlags) credentials(pool *v1alpha1.ProxyPool) *corev1.Secret {
	if p.noAuth {
		return nil
	}
	auth := &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: p.authSecret}}
	if pool.Spec.Template.Spec.Auth = auth; p.authSecret != "" {
		return nil
	}
	auth.SecretRef.Name = pool.Name + "-auth"
	return &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Name: auth.SecretRef.Name, Labels: map[string]string{
			v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue, v1alpha1.LabelPool: pool.Name,
		}},
		Type:       corev1.SecretTypeBasicAuth,
		StringData: map[string]string{"username": "crawler", "password": rand.Text()},
	}
}

// ensureSecret keeps the Secret of an earlier pool with this name, whose orphaned members may still use it.
func ensureSecret(ctx context.Context, c kube.Client, secret *corev1.Secret) error {
	if err := c.Create(ctx, secret); !apierrors.IsAlreadyExists(err) {
		return err
	}
	var existing corev1.Secret
	err := c.Get(ctx, kube.ObjectKeyFromObject(secret), &existing)
	switch {
	case err != nil || existing.Labels[v1alpha1.LabelPool] == secret.Labels[v1alpha1.LabelPool]:
		return err
	case secret.Type == corev1.SecretTypeTLS:
		return fmt.Errorf("the Secret %s already exists; choose another name for the pool", secret.Name)
	}
	return fmt.Errorf("the Secret %s already exists; pass --auth-secret %[1]s to use it, or choose another name for the pool", secret.Name)
}

// chooseProvider checks a provider's name, or returns the only provider. A user who may not list providers is taken at their word.
func chooseProvider(ctx context.Context, c kube.Client, name string) (string, error) {
	var names []string
	var providers v1alpha1.ProviderHealthList
	var err error
	// An operator that has just started lists each provider after its first health check.
	_ = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 15*time.Second, true, func(context.Context) (bool, error) {
		names, err = namesIn(ctx, c, &providers, "")
		return len(names) > 0, err
	})
	switch {
	case err != nil && !apierrors.IsForbidden(err):
		return "", err
	case name != "" && (len(names) == 0 || slices.Contains(names, name)):
		return name, nil
	case name == "" && len(names) == 1:
		return names[0], nil
	case len(names) == 0:
		return "", usagef("--provider is required")
	}
	for _, p := range providers.Items {
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionConfigurationAccepted); c != nil && c.Status == metav1.ConditionFalse {
			return "", usagef("--provider must be %s; the operator has rejected a change to the providers file: %s", either(names), c.Message)
		}
	}
	return "", usagef("--provider must be %s; a provider that you just added appears within a few seconds", either(names))
}

// printObjects leaves out the Secrets that exist, because new values would replace the instances that use them.
func (a *app) printObjects(cmd *cobra.Command, pool *v1alpha1.ProxyPool, secrets []*corev1.Secret) error {
	var items []any
	for _, secret := range secrets {
		c, namespace, err := a.kube(cmd.Context())
		if err == nil {
			err = c.Get(cmd.Context(), kube.ObjectKey{Namespace: namespace, Name: secret.Name}, &metav1.PartialObjectMetadata{TypeMeta: secret.TypeMeta})
		}
		if err == nil {
			fmt.Fprintf(a.notes, "Leaving out the Secret %s, which exists in the namespace %s and keeps its values.\n", secret.Name, namespace)
			continue
		}
		if !apierrors.IsNotFound(err) {
			fmt.Fprintf(a.notes, "Cannot tell whether the Secret %s exists. If it does, remove it from the output, because new values can replace the proxies.\n", secret.Name)
		}
		items = append(items, secret)
	}
	items = append(items, map[string]any{"apiVersion": pool.APIVersion, "kind": pool.Kind, "metadata": pool.ObjectMeta, "spec": pool.Spec})
	return a.printManifests(cmd.OutOrStdout(), items...)
}

// printManifests prints what epx apply and kubectl apply take.
func (a *app) printManifests(w io.Writer, items ...any) error {
	if a.output == "json" {
		return a.print(w, map[string]any{"apiVersion": "v1", "kind": "List", "items": items}, nil)
	}
	a.output = "yaml"
	for _, item := range items {
		fmt.Fprintln(w, "---")
		if err := a.print(w, item, nil); err != nil {
			return err
		}
	}
	return nil
}

// readFile reads a file, or standard input for "-".
func readFile(cmd *cobra.Command, path string, limit int64) ([]byte, error) {
	from := cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close() //nolint:errcheck // only read
		from = f
	}
	data, err := io.ReadAll(io.LimitReader(from, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("the file is larger than %d KiB", limit>>10)
	}
	return data, err
}
