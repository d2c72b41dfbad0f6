package proxy

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// maxPEMBytes is the size limit that applies separately to the PEM certificate chain and to the
// private key.
const maxPEMBytes = 12 << 10

// identity is the TLS certificate and key from the Secret that spec.tls references. It is the zero
// value for a proxy without TLS.
type identity struct {
	pair *provider.KeyPair
	// leaf is the first certificate of the chain, in PEM. It is published in the status, so it must
	// contain nothing else from the Secret.
	leaf string
}

func (ps *pass) resolveTLS(ctx context.Context) (identity, error) {
	spec := ps.p.Spec.TLS
	if spec == nil {
		return identity{}, nil
	}

	s, err := ps.secret(ctx, ps.r.Auth.Get, spec.SecretRef.Name, v1alpha1.LabelProxyAuth, v1alpha1.ReasonAuthError)
	if err != nil {
		return identity{}, err
	}

	id, err := identityOf(s)
	if err != nil {
		return identity{}, block(v1alpha1.ReasonAuthError, "spec.tls: %v", err)
	}
	return id, nil
}

// identityOf validates and parses a TLS Secret. Its errors name the Secret and the data key, but
// never include a value.
func identityOf(s *corev1.Secret) (identity, error) {
	if s.Type != corev1.SecretTypeTLS {
		return identity{}, fmt.Errorf("Secret %q has type %q, but must have type %q",
			s.Name, s.Type, corev1.SecretTypeTLS)
	}

	for _, name := range []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey} {
		if size := len(s.Data[name]); size > maxPEMBytes {
			return identity{}, fmt.Errorf("Secret %q: key %q is %d bytes long, at most %d are allowed",
				s.Name, name, size, maxPEMBytes)
		}
	}

	chain, key := s.Data[corev1.TLSCertKey], s.Data[corev1.TLSPrivateKeyKey]
	parsed, err := tls.X509KeyPair(chain, key)
	if err != nil { // err is not passed on, because it can quote parts of the PEM data
		return identity{}, fmt.Errorf("Secret %q: %q and %q are not a PEM certificate and its unencrypted key",
			s.Name, corev1.TLSCertKey, corev1.TLSPrivateKeyKey)
	}

	return identity{
		pair: &provider.KeyPair{Certificate: string(chain), Key: string(key)},
		leaf: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: parsed.Certificate[0]})),
	}, nil
}
