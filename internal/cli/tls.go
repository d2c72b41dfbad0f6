package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/proxytls"
)

// encryption makes pool refer to a new certificate if --tls is set, and returns its Secret or nil.
func (p *poolFlags) encryption(pool *v1alpha1.ProxyPool) (*corev1.Secret, error) {
	if !p.tls {
		return nil, nil
	}
	secret, err := proxytls.NewSecret(pool.Name + "-tls")
	if err != nil {
		return nil, err
	}
	secret.Labels[v1alpha1.LabelPool] = pool.Name
	pool.Spec.Template.Spec.TLS = &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: secret.Name}}
	return secret, nil
}

// checkEncryption rejects --tls where the certificate cannot reach the proxies, and warns of cloud VMs without it.
func (a *app) checkEncryption(cmd *cobra.Command, spec *v1alpha1.ProxyTemplateSpec) error {
	providerType := a.providerType(cmd.Context(), spec.Provider)
	switch {
	case spec.TLS == nil:
		if slices.Contains([]string{"aws", "digitalocean", "gcp", "hetzner"}, providerType) {
			fmt.Fprintln(a.notes, "Warning: without --tls, the proxies' password and the names of the sites cross the network unencrypted.")
		}
	case providerType == "kubernetes":
		return usagef("--tls is not supported for Pods")
	case spec.CloudInit != nil:
		if !proxytls.Delivers(spec.CloudInit.Inline) {
			return usagef("--tls needs a --cloud-init file that uses ${PROXY_TLS_CERT} and ${PROXY_TLS_KEY}")
		}
	case providerType != "local" && providerType != "":
		return usagef("--tls cannot be combined with --cloud-init none, because cloud-init gives the VMs their certificate")
	}
	return nil
}
