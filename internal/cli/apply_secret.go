package cli

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
)

// warnOfReplacements says how many instances the operator will replace because of the Secrets among edits.
func (a *app) warnOfReplacements(cmd *cobra.Command, c kube.Client, edits []change.Edit) {
	proxies := map[string][]v1alpha1.Proxy{}
	types := map[string]string{}
	for _, e := range edits {
		after, ok := e.After.(*corev1.Secret)
		if !ok {
			continue
		}
		if _, listed := proxies[after.Namespace]; !listed {
			found, err := proxiesWithInstances(cmd.Context(), c, after.Namespace)
			if err != nil {
				fmt.Fprintf(a.notes, "Warning: applying a Secret may replace running proxies, and those in %s cannot be listed: %s\n", after.Namespace, printable(err.Error(), ""))
			}
			proxies[after.Namespace] = found
		}
		if len(proxies[after.Namespace]) == 0 {
			continue
		}
		unless := ""
		before, ok := e.Before.(*corev1.Secret)
		if !ok {
			before = &corev1.Secret{}
			unless = ", unless it has the values with which they were created"
		}
		n := 0
		for _, p := range proxies[after.Namespace] {
			if _, known := types[p.Spec.Provider]; !known {
				types[p.Spec.Provider] = a.providerType(cmd.Context(), p.Spec.Provider)
			}
			if replaces(&p.Spec, types[p.Spec.Provider], before, after) {
				n++
			}
		}
		if n > 0 {
			fmt.Fprintf(a.notes, "Warning: applying the Secret %s replaces %s%s.\n", after.Name, counted(n, "running proxy", "running proxies"), unless)
		}
	}
}

func proxiesWithInstances(ctx context.Context, c kube.Client, namespace string) ([]v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	if err := c.List(ctx, &list, kube.InNamespace(namespace)); err != nil {
		return nil, err
	}
	var found []v1alpha1.Proxy
	for _, p := range list.Items {
		if hasInstance(&p) && p.DeletionTimestamp == nil {
			found = append(found, p)
		}
	}
	return found, nil
}

// replaces reports whether the change of a Secret makes the operator replace the instance of a Managed Proxy.
func replaces(spec *v1alpha1.ProxySpec, providerType string, before, after *corev1.Secret) bool {
	changed := func(key string) bool { return !bytes.Equal(before.Data[key], after.Data[key]) }
	takesNewCredentials := providerType == "local" || providerType == "kubernetes"
	switch {
	case spec.TLS != nil && spec.TLS.SecretRef.Name == after.Name:
		return !bytes.Equal(leafOf(before), leafOf(after))
	case spec.CloudInit != nil && spec.CloudInit.SecretRef != nil && spec.CloudInit.SecretRef.Name == after.Name && changed(spec.CloudInit.SecretRef.SecretKey()):
		return true
	case spec.Auth != nil && spec.Auth.SecretRef.Name == after.Name:
		return !takesNewCredentials && (changed(corev1.BasicAuthUsernameKey) || changed(corev1.BasicAuthPasswordKey))
	}
	return false
}

// leafOf returns the first certificate of a Secret, or nil.
func leafOf(s *corev1.Secret) []byte {
	if block, _ := pem.Decode(s.Data[corev1.TLSCertKey]); block != nil {
		return block.Bytes
	}
	return nil
}
