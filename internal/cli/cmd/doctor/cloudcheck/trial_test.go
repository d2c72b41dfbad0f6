package cloudcheck

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// operator passes the checks, and gives this result for the leftovers.
type operator string

func (o operator) CheckProvider(
	_ context.Context, _ string, options client.ProviderCheckOptions,
) (client.ProviderCheck, error) {
	f := client.Finding{Check: "credentials", Result: resultOK, Message: "\x1b[2J"}
	if options.ProxyUID != "" {
		f = client.Finding{Check: "leftovers", Result: string(o)}
	}
	return client.ProviderCheck{Findings: []client.Finding{f}}, nil
}

// These are the faults that the tests of cmd/epx cannot cause. The VM is Ready at once, but this
// host cannot connect to it.
func TestTrialWithFaults(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))
	for _, tc := range []struct {
		name                   string
		leftovers              operator
		rejected, lost, denied error
		steps, note            string
		passed, interrupted    bool
		secrets                int
	}{
		{
			name: "none", leftovers: resultOK,
			steps: "create=ok probe=ok fetch=unchecked delete=ok leftovers=ok", passed: true,
		},
		{name: "the Proxy is rejected", rejected: forbidden, steps: "create=failed delete=ok"},
		{
			name: "the response is lost", leftovers: resultOK, lost: net.ErrClosed,
			steps: "create=failed delete=ok leftovers=ok",
		},
		{
			name: "the deletion is denied", denied: forbidden,
			steps: "create=ok probe=ok fetch=unchecked delete=failed",
			note:  "To delete it, run: delete epx-doctor-", secrets: 2,
		},
		{
			name: "the deletion is interrupted", interrupted: true,
			steps: "create=ok probe=ok fetch=unchecked delete=unchecked", note: "Interrupted: 3 ok, 0 failed",
		},
		{
			name: "the cloud still lists the VM", leftovers: resultFailed,
			steps: "create=ok probe=ok fetch=unchecked delete=ok leftovers=failed",
			note:  "proxy-operator-uid=uid",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()

			c := fake.NewClientBuilder().WithScheme(scheme).WithInterceptorFuncs(interceptor.Funcs{
				Create: func(ctx context.Context, c kube.WithWatch, o kube.Object, _ ...kube.CreateOption) error {
					p, ok := o.(*v1alpha1.Proxy)
					if !ok {
						return c.Create(ctx, o)
					} else if tc.rejected != nil {
						return tc.rejected
					}

					stored := p.DeepCopy()
					stored.UID, stored.Status.IP = "uid", "127.0.0.1" // Nothing can listen on its port, which is 0.
					stored.Status.Conditions = []metav1.Condition{
						{Type: "Provisioned", Status: "True"},
						{Type: "Ready", Status: "True"},
					}
					return errors.Join(c.Create(ctx, stored), tc.lost)
				},
				Delete: func(ctx context.Context, c kube.WithWatch, o kube.Object, _ ...kube.DeleteOption) error {
					if _, ok := o.(*v1alpha1.Proxy); ok && tc.denied != nil {
						return tc.denied
					} else if ok && tc.interrupted {
						interrupt()
						return nil // The Proxy stays, as with a finalizer.
					}
					return c.Delete(ctx, o)
				},
			}).Build()

			var notes strings.Builder
			report, err := Run(ctx, Options{Targets: []Target{{}}, Operator: tc.leftovers, Notes: &notes, Trial: &Trial{
				Kube: c, Namespace: "ns", URL: "http://127.0.0.1/", Timeout: time.Minute,
				DeleteCommand: func(o kube.Object) string { return "delete " + o.GetName() },
			}})
			if tc.interrupted && errors.Is(err, context.Canceled) {
				err = nil
			}

			var secrets corev1.SecretList
			if err := errors.Join(err, c.List(t.Context(), &secrets)); err != nil {
				t.Fatal(err)
			}

			var steps []string
			for _, s := range report.Steps {
				steps = append(steps, s.Check+"="+s.Result)
			}
			report.Print(&notes)
			if text := notes.String(); strings.Join(steps, " ") != tc.steps ||
				report.Passed != tc.passed || len(secrets.Items) != tc.secrets ||
				!strings.Contains(text, tc.note) || strings.Contains(text, "\x1b") {
				t.Errorf("%v, %d Secrets left, and\n%s", steps, len(secrets.Items), text)
			}
		})
	}
}

func TestSweepSecrets(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	for _, tc := range []struct {
		name        string
		age         time.Duration
		owned, kept bool
	}{
		{name: "epx-doctor-killed-tls", owned: true},
		{name: "epx-doctor-old-auth", age: time.Hour},
		{name: "epx-doctor-starting-tls", kept: true},
		{name: "epx-doctor-running-tls", age: time.Hour, owned: true, kept: true},
		{name: "own-tls", age: time.Hour, kept: true},
	} {
		secret := &corev1.Secret{
			Namespace: "ns", Name: tc.name, Labels: map[string]string{v1alpha1.LabelLifetime: "15m"},
			CreationTimestamp: metav1.NewTime(time.Now().Add(-tc.age))}
		if tc.owned {
			secret.OwnerReferences = []metav1.OwnerReference{{Kind: "Proxy"}}
		}

		running := &v1alpha1.Proxy{Namespace: "ns", Name: "epx-doctor-running"}
		c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(secret, running).Build()
		SweepSecrets(t.Context(), c, "ns")
		if err := c.Get(t.Context(), kube.ObjectKeyFromObject(secret), secret); (err == nil) != tc.kept {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
