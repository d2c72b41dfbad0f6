package proxy_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

func (x *rig) newCertificate(name string) *corev1.Secret {
	s, err := proxytls.NewSecret(name)
	must(x.t, err)
	s.Namespace = x.ns
	return s
}

func encryptedWith(secret string) func(*v1alpha1.Proxy) {
	return func(p *v1alpha1.Proxy) {
		p.Spec.TLS = &v1alpha1.ProxyTLS{SecretRef: v1alpha1.SecretRef{Name: secret}}
		p.Spec.CloudInit = &v1alpha1.CloudInit{Inline: "#cloud-config\n# ${PROXY_TLS_CERT} ${PROXY_TLS_KEY}\n"}
	}
}

func TestTLS_AnInstanceIsPinnedToTheCertificateThatItWasGiven(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	secret := x.newCertificate("tls")
	first := string(secret.Data["tls.crt"])
	// Some tools write the certificate and the private key into one file.
	secret.Data["tls.crt"] = []byte(first + string(secret.Data["tls.key"]))
	must(t, x.client.Create(t.Context(), secret))
	key := x.managed("a", encryptedWith("tls"))
	expect := func(when string, attempt int64, scheme, certificate string) {
		t.Helper()
		st := x.until(key, when, func(p *v1alpha1.Proxy) bool {
			return p.Status.IP != "" && p.Status.Instance.Attempt == attempt
		}).Status
		if st.Scheme != scheme || st.Instance.Certificate != certificate {
			t.Fatalf("%s: the scheme is %q and the certificate %q", when, st.Scheme, st.Instance.Certificate)
		}
	}
	expect("at first", 1, "https", first)

	must(t, x.client.Delete(t.Context(), secret))
	x.pass(key)
	expect("without the Secret", 1, "https", first)

	secret = x.newCertificate("tls")
	must(t, x.client.Create(t.Context(), secret))
	second := string(secret.Data["tls.crt"])
	x.leases.hold(1)
	x.pass(key)
	expect("while the instance drains", 1, "https", first)
	x.leases.hold(0)
	expect("with the new Secret", 2, "https", second)

	restored := x.get(key)
	restored.Status.Instance.Certificate = first
	must(t, x.client.Status().Update(t.Context(), restored))
	x.pass(key)
	expect("after an old status was restored", 2, "https", second)

	x.edit(key, func(p *v1alpha1.Proxy) { p.Spec.TLS = nil })
	expect("without spec.tls", 3, "", "")
}

func TestTLS_NoInstanceIsCreatedWithAnUnusableSecretOrTemplate(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	for name, c := range map[string]struct {
		secret   func(*corev1.Secret)
		template string
		message  string
	}{
		"unlabelled": {secret: func(s *corev1.Secret) { s.Labels = nil }, message: "lacks the label"},
		"opaque": {
			secret:  func(s *corev1.Secret) { s.Type = corev1.SecretTypeOpaque },
			message: `spec.tls: Secret "opaque" has type`,
		},
		"mismatched": {
			secret:  func(s *corev1.Secret) { s.Data["tls.key"] = x.newCertificate("").Data["tls.key"] },
			message: "its unencrypted key",
		},
		"huge": {
			secret:  func(s *corev1.Secret) { s.Data["tls.crt"] = make([]byte, 20000) },
			message: `"tls.crt" is 20000 bytes long`,
		},
		"unused": {
			secret:   func(*corev1.Secret) {},
			template: "${PROXY_TLS_CERT} $${PROXY_TLS_KEY}", message: "does not use both",
		},
	} {
		s := x.newCertificate(name)
		c.secret(s)
		must(t, x.client.Create(t.Context(), s))
		key := x.managed(name, encryptedWith(name), func(p *v1alpha1.Proxy) {
			if c.template != "" {
				p.Spec.CloudInit.Inline = c.template
			}
		})
		x.pass(key)
		if got := provisioned(x.get(key)).Message; !strings.Contains(got, c.message) || x.instances() > 0 {
			t.Errorf("%s: %d instances and the message %q", name, x.instances(), got)
		}
	}
}
