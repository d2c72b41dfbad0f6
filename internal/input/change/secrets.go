package change

import (
	"bytes"
	"encoding/pem"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// ReplacesInstance reports whether the change of a Secret makes the operator replace the instance
// of a Managed Proxy.
func ReplacesInstance(spec *v1alpha1.ProxySpec, providerType string, before, after *corev1.Secret) bool {
	changed := func(key string) bool { return !bytes.Equal(before.Data[key], after.Data[key]) }
	takesNewCredentials := catalog.Lookup(providerType).UpdatesCredentials
	switch {
	case spec.TLS != nil && spec.TLS.SecretRef.Name == after.Name:
		return !bytes.Equal(leafOf(before), leafOf(after))
	case spec.CloudInit != nil && spec.CloudInit.SecretRef != nil &&
		spec.CloudInit.SecretRef.Name == after.Name && changed(spec.CloudInit.SecretRef.SecretKey()):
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
