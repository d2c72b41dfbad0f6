package pool

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// encrypt sets spec.tls in a complete template if the pool is to use TLS. It returns the Secret of
// a new certificate, or nil.
func (o *CreateOptions) encrypt(ctx context.Context, spec *v1alpha1.ProxyTemplateSpec) (*corev1.Secret, error) {
	providerType := catalog.Lookup(objects.ProviderType(ctx, o.Installation, spec.Provider))
	unsupported := checkTLSSupport(providerType, spec)
	switch {
	case o.tls && unsupported != nil:
		return nil, unsupported
	case o.tls:
		return o.newCertificate(spec)
	case o.given("tls"):
		return nil, nil
	}

	// Only a cloud-init template shows that VMs can use a certificate.
	if spec.CloudInit != nil && unsupported == nil && providerType.Instance == catalog.VM && !o.noAuth && !o.dryRun {
		fmt.Fprintln(o.Notes,
			"The proxies accept only TLS, which the gateway uses. For clients that lease them and cannot use TLS, create the pool with --tls=false.")
		return o.newCertificate(spec)
	}

	if o.dryRun && unsupported == nil {
		o.keepStoredTLS(ctx, spec)
	}
	if spec.TLS == nil && (providerType.Cloud != nil || providerType.Name == "" && spec.CloudInit != nil) {
		fmt.Fprintln(o.Notes,
			"Warning: without --tls, the proxies' password and the names of the sites cross the network unencrypted.")
	}
	return nil, nil
}

// checkTLSSupport returns an error if a certificate cannot reach the proxies.
func checkTLSSupport(providerType catalog.Type, spec *v1alpha1.ProxyTemplateSpec) error {
	switch {
	case providerType.Instance == catalog.Pod:
		return exit.Usagef("--tls is not supported for Pods")
	case spec.CloudInit != nil:
		if !proxytls.Delivers(spec.CloudInit.Inline) {
			return exit.Usagef("--tls needs a --cloud-init file that uses ${PROXY_TLS_CERT} and ${PROXY_TLS_KEY}")
		}
	case providerType.Instance == catalog.VM && providerType.Name != "":
		return exit.Usagef("--tls cannot be combined with --cloud-init none, because cloud-init gives the VMs their certificate")
	}
	return nil
}

func (o *CreateOptions) newCertificate(spec *v1alpha1.ProxyTemplateSpec) (*corev1.Secret, error) {
	secret, err := proxytls.NewSecret(o.name + "-tls")
	if err != nil {
		return nil, err
	}

	secret.Labels[v1alpha1.LabelPool] = o.name
	spec.TLS = &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: secret.Name}}
	return secret, nil
}
