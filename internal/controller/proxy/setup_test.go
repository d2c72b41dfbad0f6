package proxy_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// manage runs the test's reconciler under a real controller-runtime manager, with informer caches,
// a work queue and the real clock.
func manage(t *testing.T, x *rig) *proxy.Triggers {
	t.Helper()
	x.reads.disable()
	mgr, err := ctrl.NewManager(controlplane.Config(t), ctrl.Options{
		Scheme: x.client.Scheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Cache:      cache.Options{DefaultNamespaces: map[string]cache.Config{x.ns: {}}},
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
	})
	must(t, err)

	secrets := func(label string) cache.Cache {
		c, err := cache.New(controlplane.Config(t), cache.Options{
			Scheme: x.client.Scheme(), DefaultNamespaces: map[string]cache.Config{x.ns: {}},
			ByObject: map[client.Object]cache.ByObject{
				&corev1.Secret{}: {Label: labels.SelectorFromSet(labels.Set{label: "true"})},
			},
		})
		must(t, err)
		must(t, mgr.Add(c))
		return c
	}

	cloudInit, auth, triggers := secrets(v1alpha1.LabelCloudInit), secrets(v1alpha1.LabelProxyAuth), proxy.NewTriggers()
	must(t, proxy.AddIndices(t.Context(), mgr.GetFieldIndexer()))
	x.r.Client, x.r.Live, x.r.CloudInit, x.r.Auth, x.r.Clock = mgr.GetClient(), mgr.GetAPIReader(), cloudInit, auth, clock.RealClock{}
	synced := make(chan struct{})
	close(synced)
	must(t, x.r.SetupWithManager(mgr,
		proxy.Wakers{CloudInit: cloudInit, Auth: auth, Triggers: triggers, Fleet: fleet.NewStore(), Synced: synced},
		4))

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return triggers
}

// realTime returns a test rig whose fake backend uses the real clock.
func realTime(t *testing.T) *rig {
	t.Helper()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	x.backend = providertest.NewBackend(providertest.KindGCP, clock.RealClock{}, providertest.BackendOptions{})
	x.providers[x.providerName] = registry.Handle{
		Name: x.providerName, Revision: "1",
		Provider: x.backend.Provider(x.providerName, provider.Owner{Installation: "mine", Cluster: "here"},
			provider.Window{Clock: clock.RealClock{}, CallTimeout: callTimeout, Skew: skew}),
	}
	return x
}

func (x *rig) eventually(key types.NamespacedName, what string, done func(*v1alpha1.Proxy) bool) *v1alpha1.Proxy {
	x.t.Helper()
	var p *v1alpha1.Proxy
	if !eventually.Holds(func() bool { p = x.get(key); return done(p) }) {
		x.t.Fatalf("timed out waiting for: %s; %+v", what, p)
	}
	return p
}

func (x *rig) secret(name, label string, kind corev1.SecretType, data map[string]string) *corev1.Secret {
	x.t.Helper()
	s := &corev1.Secret{
		Namespace: x.ns, Name: name, Type: kind, StringData: data,
	}
	if label != "" {
		s.Labels = map[string]string{label: "true"}
	}
	must(x.t, x.client.Create(x.t.Context(), s))
	return s
}

const sentinel = "SENTINEL-s3cret"

//nolint:paralleltest // one manager at a time keeps the log readable
func TestSecretsAreWatchedAndNeverShown(t *testing.T) {
	x := realTime(t)
	manage(t, x)
	key := x.managed("a", func(p *v1alpha1.Proxy) {
		p.Spec.CloudInit = &v1alpha1.CloudInit{SecretRef: &v1alpha1.SecretKeyRef{Name: "userdata"}}
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}}
	})
	is := func(want string) func(*v1alpha1.Proxy) bool {
		return func(p *v1alpha1.Proxy) bool { return reason(p) == want }
	}
	x.eventually(key, "AuthError while the credentials are missing", is(v1alpha1.ReasonAuthError))

	creds := x.secret("creds", v1alpha1.LabelProxyAuth, corev1.SecretTypeBasicAuth, map[string]string{
		"username": "u:" + sentinel, "password": sentinel,
	})
	x.eventually(key, "AuthError naming the key", func(p *v1alpha1.Proxy) bool {
		return is(v1alpha1.ReasonAuthError)(p) && strings.Contains(provisioned(p).Message, `"username"`)
	})
	must(t, x.client.Delete(t.Context(), creds))
	x.secret("creds", v1alpha1.LabelProxyAuth, corev1.SecretTypeBasicAuth, map[string]string{
		"username": "crawler", "password": sentinel + "\n",
	})
	x.eventually(key, "AuthError about a trailing newline", func(p *v1alpha1.Proxy) bool {
		return is(v1alpha1.ReasonAuthError)(p) && strings.Contains(provisioned(p).Message, `"password"`)
	})
	var s corev1.Secret
	must(t, x.client.Get(t.Context(), types.NamespacedName{Namespace: x.ns, Name: "creds"}, &s))
	s.StringData = map[string]string{"password": sentinel}
	must(t, x.client.Update(t.Context(), &s))
	x.eventually(key, "CloudInitError once the credentials are good", is(v1alpha1.ReasonCloudInitError))

	unlabelled := x.secret("userdata", "", corev1.SecretTypeOpaque, map[string]string{
		"user-data": "#cloud-config " + sentinel,
	})
	x.expectStable(key, is(v1alpha1.ReasonCloudInitError))
	unlabelled.Labels = map[string]string{v1alpha1.LabelCloudInit: "true"}
	must(t, x.client.Update(t.Context(), unlabelled))
	p := x.eventually(key, "created once the label is there", is(v1alpha1.ReasonCreated))

	for what, text := range map[string]string{
		"object": fmt.Sprintf("%+v", p), "events": strings.Join(x.events.all(), "\n"),
		"instances": fmt.Sprintf("%+v", x.backend.Instances()),
	} {
		if strings.Contains(text, sentinel) {
			t.Errorf("the %s show a secret", what)
		}
	}
}

// expectStable reconciles the Proxy five times, and checks after each reconcile that holds returns true.
func (x *rig) expectStable(key types.NamespacedName, holds func(*v1alpha1.Proxy) bool) {
	x.t.Helper()
	for range 5 {
		x.pass(key)
		if p := x.get(key); !holds(p) {
			x.t.Fatalf("%+v", provisioned(p))
		}
	}
}

//nolint:paralleltest // one manager at a time keeps the log readable
func TestTheManagerReconcilesOnATriggerAndLeavesNoInstanceAfterDeletion(t *testing.T) {
	x := realTime(t)
	triggers := manage(t, x)
	key := x.managed("a")
	p := x.eventually(key, "created", func(p *v1alpha1.Proxy) bool { return reason(p) == v1alpha1.ReasonCreated })
	x.backend.Confuse(p.Status.ProviderID) // changes the instance's state without causing a watch event
	triggers.Wake(key)
	x.eventually(key, "looked at after the trigger", func(p *v1alpha1.Proxy) bool {
		return strings.Contains(provisioned(p).Message, "is not changing it")
	})
	x.backend.Start(p.Status.ProviderID)
	x.delete(key)
	x.eventually(key, "gone", func(p *v1alpha1.Proxy) bool { return p == nil })
	if x.instances() != 0 {
		t.Fatalf("left: %+v", x.backend.Instances())
	}
}

// changingProvider is a provider that claims to push changes. It puts each instance into an unknown
// state right after a Get has reported it as running.
type changingProvider struct {
	provider.Provider
	backend *providertest.Backend
}

func (changingProvider) Watch(ctx context.Context, _ func(provider.Change)) { <-ctx.Done() }

func (f changingProvider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	in, err := f.Provider.Get(ctx, ref)
	if err == nil && in.State == provider.StateRunning {
		f.backend.Confuse(in.ID)
	}
	return in, err
}

// A change that the provider pushes before the status shows the instance as running triggers no
// reconcile, and is not pushed again. The reconciler must find the change by itself.
//
//nolint:paralleltest // one manager at a time keeps the log readable
func TestAChangeBetweenGetAndWriteIsSeen(t *testing.T) {
	x := realTime(t)
	h := x.providers[x.providerName]
	h.Provider = changingProvider{h.Provider, x.backend}
	x.providers[x.providerName] = h
	manage(t, x)
	x.eventually(x.managed("a"), "looked at once more", func(p *v1alpha1.Proxy) bool {
		return reason(p) != "" && strings.Contains(provisioned(p).Message, "is not changing it")
	})
}
