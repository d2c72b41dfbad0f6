package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

func TestMain(m *testing.M) {
	if os.Args[0] == supervisor.Name { // epx run has started this binary again.
		os.Exit(supervisor.Main(os.Args[1:]))
	}
	ctrl.SetLogger(logr.Discard())
	controlplane.Main(m)
}

// release is the directory with what one release stored.
type release string

func (r release) file(name string) string { return filepath.Join(string(r), name) }

// copyOf returns the path of a copy that the test may change.
func (r release) copyOf(t *testing.T, name string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(read(t, r.file(name))), 0o600))
	return path
}

func (r release) owner(t *testing.T) provider.Owner {
	return decode[struct {
		KubeSystemUID string
		Owner         provider.Owner
	}](t, r.file("installation.yaml")).Owner
}

// instances returns the instances that the release's providers listed, by provider.
func (r release) instances(t *testing.T) map[string][]provider.Instance {
	return decode[map[string][]provider.Instance](t, r.file("instances.yaml"))
}

// eachRelease runs test for the releases that have a sample with that name.
func eachRelease(t *testing.T, sample string, test func(*testing.T, release)) {
	for _, file := range glob(t, "test/compat/testdata/stored/*/"+sample) {
		dir := filepath.Dir(file)
		t.Run(filepath.Base(dir), func(t *testing.T) { test(t, release(dir)) })
	}
}

func TestObjects_PassThroughTheAPIServerWhole(t *testing.T) {
	c, err := client.New(controlplane.Config(t), client.Options{FieldValidation: metav1.FieldValidationStrict})
	must(t, err)
	for sample, typed := range map[string]any{
		"proxies.yaml": &[]v1alpha1.Proxy{}, "providerhealths.yaml": &[]v1alpha1.ProviderHealth{}, "proxypools.yaml": &[]v1alpha1.ProxyPool{},
		"sites.yaml": &[]v1alpha1.Site{}, "budgets.yaml": &[]v1alpha1.Budget{},
	} {
		t.Run(sample, func(t *testing.T) {
			eachRelease(t, sample, func(t *testing.T, r release) {
				must(t, yaml.UnmarshalStrict([]byte(read(t, r.file(sample))), typed))
				passThrough(t, c, decode[[]object](t, r.file(sample)))
			})
		})
	}
}

// passThrough creates the objects with their status, and checks that the API server has kept every
// field.
func passThrough(t *testing.T, c client.Client, objects []object) {
	ns := &corev1.Namespace{GenerateName: "stored-"}
	must(t, c.Create(t.Context(), ns))
	for _, stored := range objects {
		u := &unstructured.Unstructured{Object: runtime.DeepCopyJSON(stored)}
		u.SetNamespace(ns.Name)
		u.SetName(ns.Name + "-" + u.GetName())
		u.SetResourceVersion("")

		must(t, c.Create(t.Context(), u))
		u.Object["status"] = stored["status"]
		must(t, c.Status().Update(t.Context(), u))

		for _, part := range []string{"spec", "status"} {
			if lost := missing(part, stored[part], u.Object[part]); lost != "" {
				t.Errorf("%s %s: %s", u.GetKind(), u.GetName(), lost)
			}
		}
	}
}

// missing describes the first value of want that got lacks, or returns "". got may have more
// fields, such as new defaults.
func missing(path string, want, got any) string {
	fields, ok := want.(object)
	if !ok && fmt.Sprint(want) != fmt.Sprint(got) {
		return fmt.Sprintf("%s was %v and is %v", path, want, got)
	}

	for name, v := range fields {
		if lost := missing(path+"."+name, v, at[any](got, name)); lost != "" {
			return lost
		}
	}
	return ""
}

// unchanged is a backend that holds the instances of a release and fails the test when it is asked
// to change one.
type unchanged struct {
	provider.Provider
	t         *testing.T
	instances []provider.Instance
}

func (b unchanged) Get(_ context.Context, ref provider.Ref) (*provider.Instance, error) {
	for _, inst := range b.instances {
		if inst.ID == ref.ID {
			return &inst, nil
		}
	}
	return nil, provider.ErrNotFound
}

func (b unchanged) reject(call, id string) error {
	b.t.Errorf("the upgraded operator calls %s for %s; has the spec hash changed?", call, id)
	return errors.ErrUnsupported
}

func (b unchanged) Plan(_ context.Context, req provider.CreateRequest) (string, error) {
	return "", b.reject("Plan", req.ProxyName)
}

func (b unchanged) Create(_ context.Context, _ provider.CreateRequest, ref provider.Ref) error {
	return b.reject("Create", ref.ID)
}

func (b unchanged) Delete(_ context.Context, ref provider.Ref) error {
	return b.reject("Delete", ref.ID)
}

// updating is a backend that changes credentials in place, as the local provider does. That ability
// affects the spec hash.
type updating struct{ unchanged }

func (updating) UpdateCredentials(context.Context, provider.Ref, provider.Credentials) error {
	return nil
}

type backends map[string]provider.Provider

func (b backends) All() []registry.Handle { return nil }

func (b backends) Lookup(name string) (registry.Handle, bool) {
	p, ok := b[name]
	return registry.Handle{Name: name, Revision: "1", Provider: p}, ok
}

// The objects stay in an in-memory client, because an API server would assign new UIDs and resource
// versions, which are part of the spec hash.
func TestUpgrade_ReplacesNoInstance(t *testing.T) {
	eachRelease(t, "instances.yaml", func(t *testing.T, r release) {
		scheme := runtime.NewScheme()
		must(t, errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
		proxies := decode[[]v1alpha1.Proxy](t, r.file("proxies.yaml"))
		c := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1alpha1.Proxy{}).
			WithLists(&v1alpha1.ProxyList{Items: proxies}, &corev1.SecretList{Items: decode[[]corev1.Secret](t, r.file("secrets.yaml"))}).Build()

		instances := r.instances(t)
		options, err := operator.ParseFlags("--max-replacing=100%")
		must(t, err)
		clock, store := clocktesting.NewFakeClock(proxies[0].CreationTimestamp.Add(time.Hour)), fleet.NewStore()
		core, err := operator.NewCore(options, operator.Environment{
			Client: c, Live: c, CloudInit: c, Auth: c, Store: store, Owner: r.owner(t), Clock: clock, Events: &events.FakeRecorder{},
			Providers: backends{"host": updating{unchanged{t: t, instances: instances["host"]}}, "cloud": unchanged{t: t, instances: instances["cloud"]}},
		})
		must(t, err)

		for _, stored := range proxies {
			store.Apply(fleet.FromObject(&stored, nil))
			key := client.ObjectKeyFromObject(&stored)
			for range 5 {
				_, err := core.Reconciler.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
				must(t, err)
				clock.Step(time.Minute)
			}

			var now v1alpha1.Proxy
			must(t, c.Get(t.Context(), key, &now))
			if !reflect.DeepEqual(provisioning(&now), provisioning(&stored)) {
				t.Errorf("%s was %v and is %v", key, provisioning(&stored), provisioning(&now))
			}
		}
	})
}

func provisioning(p *v1alpha1.Proxy) []any {
	state := []any{p.Status.ProviderID, p.Status.DrainingSince}
	if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned); c != nil {
		state = append(state, c.Status, c.Reason)
	}
	if i := p.Status.Instance; i != nil {
		state = append(state, i.Attempt)
	}
	return state
}
