package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// Backends quote rejected input in their errors, and that input can be cloud-init data or a
// password. Neither may reach a condition, an Event or the log, whichever call fails.
func TestSecretsQuotedInBackendErrorsAreRedacted(t *testing.T) {
	t.Parallel()
	const password, key = "sentinel-password-7c1f", "sentinel-of-cloud-init-91"
	data := "#cloud-config\nwrite_files:\n- content: '" + key + " ${PROXY_PASSWORD}'\n"
	quote := fmt.Sprintf("400 the value '#cloud-config\nwrite_files:\n- content: '%s %s'\n' of field 'items[0].value' is invalid; %s",
		key, password, password)
	for name, fault := range map[string]func(op string) providertest.Fault{
		"a refused creation": func(op string) (f providertest.Fault) {
			if op == providertest.OpCreate {
				f.Err = provider.Wrap(provider.ErrPermanent, "create", "", "", errors.New(quote))
			}
			return f
		},
		"a failed Get": func(op string) (f providertest.Fault) {
			if op == providertest.OpGet {
				f.Err = provider.Wrap(provider.ErrTransient, "get", "", "", errors.New(quote))
			}
			return f
		},
		"a refused deletion": func(op string) (f providertest.Fault) {
			if op == providertest.OpDelete {
				f.Err = provider.Wrap(provider.ErrPermanent, "delete", "", "", errors.New(quote))
			}
			return f
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			x.secret("creds", v1alpha1.LabelProxyAuth, corev1.SecretTypeBasicAuth, map[string]string{
				"username": "u", "password": password,
			})
			proxy := x.managed("a")
			x.edit(proxy, func(p *v1alpha1.Proxy) {
				p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}}
				p.Spec.CloudInit = &v1alpha1.CloudInit{Inline: data}
			})

			h := x.providers[x.providerName]
			h.Provider = loggingProvider{h.Provider}
			x.providers[x.providerName] = h
			var log strings.Builder
			ctx := ctrl.LoggerInto(t.Context(), funcr.New(func(prefix, args string) {
				log.WriteString(prefix + " " + args + "\n")
			}, funcr.Options{Verbosity: 5}))
			quoted, said := 0, []string(nil)
			x.backend.OnCall(func(op string, _ provider.Ref) providertest.Fault {
				f := fault(op)
				if f.Err != nil {
					quoted++
				}
				return f
			})

			for n := range 12 {
				if n == 6 {
					x.delete(proxy)
				}
				_, _ = x.r.Reconcile(ctx, ctrl.Request{NamespacedName: proxy})
				if p := x.get(proxy); p != nil {
					for _, c := range p.Status.Conditions {
						said = append(said, c.Message)
					}
				}
				x.step(20 * time.Second)
			}

			if n := strings.Count(log.String(), "telling: "); n < quoted {
				t.Errorf("%d lines of the provider's own for %d errors", n, quoted)
			}
			if quoted == 0 {
				t.Fatal("the backend was never asked")
			}

			said = append(append(said, x.events.all()...), log.String())
			for _, text := range said {
				for _, secret := range []string{password, key, "write_files"} {
					if i := strings.Index(text, secret); i >= 0 {
						t.Errorf("%q shows in %.300q", secret, text[max(0, i-100):])
					}
				}
			}

			if !strings.Contains(strings.Join(said, "\n"), "400 the value") {
				t.Errorf("nothing of the reason is left in %q", said)
			}
		})
	}
}

// loggingProvider logs the errors of its backend, as the real providers do.
type loggingProvider struct{ provider.Provider }

func (p loggingProvider) log(ctx context.Context, err error) error {
	if err != nil {
		ctrl.LoggerFrom(ctx).WithName("cloud").WithValues("op", "any", "why", err.Error()).V(1).Info("telling: "+
			provider.Cause(err), "error", err)
	}
	return err
}

func (p loggingProvider) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	return p.log(ctx, p.Provider.Create(ctx, req, ref))
}

func (p loggingProvider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	inst, err := p.Provider.Get(ctx, ref)
	return inst, p.log(ctx, err)
}

func (p loggingProvider) Delete(ctx context.Context, ref provider.Ref) error {
	return p.log(ctx, p.Provider.Delete(ctx, ref))
}

func TestALineOfTheTLSKeyIsHidden(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	secret := x.newCertificate("tls")
	must(t, x.client.Create(t.Context(), secret))
	line := strings.Split(string(secret.Data["tls.key"]), "\n")[2]
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpCreate {
			f.Err = provider.Wrap(provider.ErrPermanent, "create", "", "", errors.New("cannot parse "+line))
		}
		return f
	})

	p := x.until(x.managed("a", encryptedWith("tls")), "the creation fails", func(p *v1alpha1.Proxy) bool {
		return p.Status.Latch != nil
	})
	if got := provisioned(p).Message; !strings.Contains(got, "cannot parse") || strings.Contains(got, line) {
		t.Errorf("the message is %q", got)
	}
}
