package change

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestReplacesInstance(t *testing.T) {
	spec := &v1alpha1.ProxySpec{
		Auth:      &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "auth"}},
		TLS:       &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: "tls"}},
		CloudInit: &v1alpha1.CloudInit{SecretRef: &v1alpha1.SecretKeyRef{Name: "template"}},
	}

	certificate := func(base64 string) string {
		return "-----BEGIN CERTIFICATE-----\n" + base64 + "\n-----END CERTIFICATE-----\n"
	}
	for _, c := range []struct {
		providerType, secret, key, before, after string
		want                                     bool
	}{
		{"hetzner", "auth", "password", "a", "b", true},
		{"", "auth", "username", "a", "b", true},
		{"hetzner", "auth", "password", "a", "a", false},
		{"hetzner", "auth", "comment", "a", "b", false},
		{"hetzner", "other", "password", "a", "b", false},
		{"local", "auth", "password", "a", "b", false},
		{"kubernetes", "auth", "password", "a", "b", false},
		{"local", "tls", "tls.crt", certificate("AAAA"), certificate("BBBB"), true},
		{"local", "tls", "tls.crt", certificate("AAAA"), certificate("AAAA") + certificate("BBBB"), false},
		{"kvm", "template", "user-data", "a", "b", true},
		{"kvm", "template", "user-data-v2", "", "b", false},
	} {
		secret := func(value string) *corev1.Secret {
			return &corev1.Secret{
				Name: c.secret, Data: map[string][]byte{c.key: []byte(value)},
			}
		}
		if got := ReplacesInstance(spec, c.providerType, secret(c.before), secret(c.after)); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
