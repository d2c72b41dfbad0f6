package fleet

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// MaxCredentialBytes is the maximum length of a user name, and also of a password.
const MaxCredentialBytes = 1024

// CredentialsOf reads the credentials of p from the Secret s. If s replaces a Secret with the same
// content, the credentials keep their earlier revision. known is the snapshot of p, or nil. If an
// alias is returned, it belongs in the status of p, so that the revision survives a restart.
//
// A revision cannot be derived from the content alone: it is visible in statuses and instance
// labels, where it would let a reader test passwords offline. Equal content is therefore recognized
// only by a process that has seen both Secrets.
func CredentialsOf(
	p *v1alpha1.Proxy, s *corev1.Secret, known *Proxy,
) (*provider.Credentials, *v1alpha1.CredentialAlias, error) {
	creds, err := CredentialsFromSecret(s, !p.Managed())
	if err != nil {
		return nil, nil, err
	}

	own := creds.Revision
	if alias := p.Status.CredentialAlias; alias != nil && alias.Revision == own {
		creds.Revision = alias.SameAs
	} else if known != nil && known.UID == string(p.UID) {
		for _, c := range []*provider.Credentials{known.lastCredentials, known.Credentials, known.Next} {
			if c != nil && c.Username == creds.Username && c.Password == creds.Password {
				creds.Revision = c.Revision
			}
		}
	}

	if creds.Revision == own {
		return creds, nil, nil
	}
	return creds, &v1alpha1.CredentialAlias{Revision: own, SameAs: creds.Revision}, nil
}

// suspend saves the Healthy verdict of old in p.Suspended while the credentials are missing, so
// that the verdict can apply again if the same credentials return.
func (p *Proxy) suspend(old *Proxy) {
	if p.Instance() != old.Instance() {
		return
	}
	p.Suspended = old.Suspended
	if p.CredentialsMissing && old.Verdict.Health == Healthy {
		p.Suspended = new(old.Verdict)
	}
}

// CredentialsFromSecret reads the credentials of a proxy from s. An External proxy may have no
// password, because some vendors issue an API key as the user name. Errors name the Secret and the
// key, never a value.
func CredentialsFromSecret(s *corev1.Secret, external bool) (*provider.Credentials, error) {
	if s.Labels[v1alpha1.LabelProxyAuth] != v1alpha1.LabelValueTrue {
		return nil, fmt.Errorf("Secret %q lacks the label %s: %q",
			s.Name, v1alpha1.LabelProxyAuth, v1alpha1.LabelValueTrue)
	}
	if s.Type != corev1.SecretTypeBasicAuth {
		return nil, fmt.Errorf("Secret %q has type %q, but must have type %q",
			s.Name, s.Type, corev1.SecretTypeBasicAuth)
	}

	user, err := credential(s, corev1.BasicAuthUsernameKey)
	if err != nil {
		return nil, err
	}
	if strings.Contains(user, ":") {
		return nil, fmt.Errorf("Secret %q: key %q contains a ':', which basic authentication cannot carry",
			s.Name, corev1.BasicAuthUsernameKey)
	}

	password := ""
	if !external || len(s.Data[corev1.BasicAuthPasswordKey]) > 0 {
		if password, err = credential(s, corev1.BasicAuthPasswordKey); err != nil {
			return nil, err
		}
	}

	// The hash includes the Secret's UID, so that the revision reveals nothing about the credentials.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%d:%s%d:%s", s.UID, len(user), user, len(password), password))
	return &provider.Credentials{Username: user, Password: password, Revision: hex.EncodeToString(sum[:8])}, nil
}

func credential(s *corev1.Secret, key string) (string, error) {
	value, ok := s.Data[key]
	switch {
	case !ok:
		return "", fmt.Errorf("Secret %q has no key %q", s.Name, key)
	case len(value) == 0:
		return "", fmt.Errorf("Secret %q: key %q is empty", s.Name, key)
	case len(value) > MaxCredentialBytes:
		return "", fmt.Errorf("Secret %q: key %q is %d bytes long, at most %d are allowed",
			s.Name, key, len(value), MaxCredentialBytes)
	case !utf8.Valid(value): // a lease carries the value in JSON
		return "", fmt.Errorf("Secret %q: key %q is not valid UTF-8; save it in that encoding", s.Name, key)
	case strings.ContainsAny(string(value), "\r\n\x00"):
		return "", fmt.Errorf("Secret %q: key %q contains a line break or NUL (was it made from a file that ends in a newline?)",
			s.Name, key)
	}
	return string(value), nil
}
