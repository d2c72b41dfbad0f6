package operator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// world is a namespace of the control plane, and an installation with the same name. Its objects
// and local proxies are removed when the test ends.
type world struct {
	*testing.T
	c  client.WithWatch
	ns string
	// port is the port of every Managed proxy, and origin is a URL that passes probes.
	port   int
	origin string
	// dir is the state directory of the local provider.
	dir string
	// configDir holds the providers file. version counts how often publish has written that file.
	configDir string
	version   int
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{T: t, c: cluster(t), port: ports.Reserve(t), origin: serve(t, noContent).URL, dir: filepath.Join(t.TempDir(), "state"), configDir: t.TempDir()}
	w.ns = newNamespace(t, w.c)

	// The operators have been killed by the time this runs. It removes the objects because other
	// tests run operators that watch every namespace.
	t.Cleanup(func() {
		for _, pid := range w.processes() {
			syscall.Kill(pid, syscall.SIGKILL)
		}

		ctx := context.Background()
		for _, list := range []client.ObjectList{&v1alpha1.ProxyPoolList{}, &v1alpha1.ProxyList{}} {
			fatal(t, w.c.List(ctx, list, client.InNamespace(w.ns)))
			meta.EachListItem(list, func(o runtime.Object) error {
				w.c.Patch(ctx, o.(client.Object), mergePatch(`{"metadata":{"finalizers":null}}`))
				w.c.Delete(ctx, o.(client.Object))
				return nil
			})
		}
	})
	return w
}

func fatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster returns a client of the control plane.
func cluster(t *testing.T) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	fatal(t, errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	c, err := client.NewWithWatch(apiConfig, client.Options{Scheme: scheme})
	fatal(t, err)
	return c
}

func newNamespace(t *testing.T, c client.Client) string {
	t.Helper()
	ns := &corev1.Namespace{GenerateName: "binary-"}
	fatal(t, c.Create(t.Context(), ns))
	return ns.Name
}

// start runs an operator of this installation, with the providers file if one has been published.
func (w *world) start(args ...string) *operatorProcess {
	w.Helper()
	return w.startWith(nil, args...)
}

func (w *world) startWith(env []string, args ...string) *operatorProcess {
	w.Helper()
	own := []string{"--namespace", w.ns, "--installation-id", w.ns, "--leader-election-namespace", w.ns, "--drift-poll=1s", loopbackAllowed}
	if w.version > 0 {
		own = append(own, "--providers-config", w.file())
	}
	return startOperatorWith(w.T, env, noProviders, append(own, args...)...)
}

// proxy returns an object that has only its name.
func (w *world) proxy(name string) *v1alpha1.Proxy {
	return &v1alpha1.Proxy{Namespace: w.ns, Name: name}
}

// add creates a Proxy that is probed every second, unless one of the changes overrides that.
func (w *world) add(name string, spec v1alpha1.ProxySpec, changes ...func(*v1alpha1.ProxySpec)) *v1alpha1.Proxy {
	w.Helper()
	p := w.proxy(name)
	p.Spec = spec
	p.Spec.HealthCheck = &v1alpha1.HealthCheck{URL: w.origin, Interval: v1alpha1.NewDuration(time.Second)}
	for _, change := range changes {
		change(&p.Spec)
	}
	fatal(w.T, w.c.Create(w.Context(), p))
	return p
}

// localProxy returns the spec of a proxy of the local provider that w.local configures.
func (w *world) localProxy() v1alpha1.ProxySpec {
	return v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: w.ns, Port: new(int32(w.port))}
}

// vm is the spec of a VM of a gcp provider.
func (w *world) vm(entry string) v1alpha1.ProxySpec {
	return v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeManaged, Provider: w.named(entry), Port: new(int32(w.port)),
		Placement: &v1alpha1.Placement{Zone: "us-central1-a", MachineType: "e2-micro", Image: "projects/debian-cloud/global/images/family/debian-12"},
	}
}

// external returns the spec of an External proxy that the handler h emulates. One crawler at a time
// may lease it.
func (w *world) external(h http.HandlerFunc) v1alpha1.ProxySpec {
	endpoint := &v1alpha1.Endpoint{Host: "127.0.0.1", Port: int32(serve(w.T, h).Listener.Addr().(*net.TCPAddr).Port)}
	return v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: endpoint, MaxConcurrentLeases: new(int32(1))}
}

func attribute(key, value string) func(*v1alpha1.ProxySpec) {
	return func(s *v1alpha1.ProxySpec) {
		s.Attributes = map[string]v1alpha1.AttributeValue{key: v1alpha1.AttributeValue(value)}
	}
}

// rarelyProbed leaves the interval of probes at its default.
func rarelyProbed(s *v1alpha1.ProxySpec) { s.HealthCheck.Interval = nil }

// authenticated refers to the Secret that credentials returns.
func authenticated(s *v1alpha1.ProxySpec) {
	s.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "auth"}}
}

func (w *world) credentials(username, password string) *corev1.Secret {
	return &corev1.Secret{
		Namespace: w.ns, Name: "auth", Labels: map[string]string{v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue},
		Type: corev1.SecretTypeBasicAuth, StringData: map[string]string{"username": username, "password": password},
	}
}

// get returns a Proxy, or an empty object if it is gone.
func (w *world) get(name string) *v1alpha1.Proxy {
	w.Helper()
	p := &v1alpha1.Proxy{}
	fatal(w.T, client.IgnoreNotFound(w.c.Get(w.Context(), client.ObjectKey{Namespace: w.ns, Name: name}, p)))
	return p
}

func (w *world) gone(name string) bool { return w.get(name).Name == "" }

func (w *world) ready(name string) bool {
	return meta.IsStatusConditionTrue(w.get(name).Status.Conditions, v1alpha1.ConditionReady)
}

// provisioned returns the Provisioned condition of a Proxy as "Status Reason: message".
func (w *world) provisioned(name string) string {
	return conditionText(w.get(name).Status.Conditions, v1alpha1.ConditionProvisioned)
}

// health returns a condition of a provider's ProviderHealth as "Status Reason: message".
func (w *world) health(entry, condition string) string {
	h := &v1alpha1.ProviderHealth{}
	if err := w.c.Get(w.Context(), client.ObjectKey{Name: w.named(entry)}, h); err != nil {
		return err.Error()
	}
	return conditionText(h.Status.Conditions, condition)
}

func (w *world) accepted(entry string) string {
	return w.health(entry, v1alpha1.ConditionConfigurationAccepted)
}

func conditionText(conditions []metav1.Condition, kind string) string {
	if c := meta.FindStatusCondition(conditions, kind); c != nil {
		return string(c.Status) + " " + c.Reason + ": " + c.Message
	}
	return ""
}

// all waits for every Proxy to meet a condition, and returns them.
func (w *world) all(what string, met func(*v1alpha1.Proxy) bool) []v1alpha1.Proxy {
	w.Helper()
	var list v1alpha1.ProxyList
	fatal(w.T, w.c.List(w.Context(), &list, client.InNamespace(w.ns)))
	for i := range list.Items {
		until(w.T, w.c, &list.Items[i], what, func() bool { return met(&list.Items[i]) })
	}
	return list.Items
}

func (w *world) allReady() {
	w.Helper()
	w.all("is Ready", func(p *v1alpha1.Proxy) bool { return p.Status.Phase == v1alpha1.PhaseReady })
}

func (w *world) annotate(name, key, value string) {
	w.Helper()
	fatal(w.T, w.c.Patch(w.Context(), w.proxy(name), mergePatch(fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, value))))
}

func (w *world) remove(names ...string) {
	w.Helper()
	for _, name := range names {
		fatal(w.T, client.IgnoreNotFound(w.c.Delete(w.Context(), w.proxy(name))))
	}
}

// orphan deletes Proxies and leaves their instances to the garbage collector.
func (w *world) orphan(names ...string) {
	w.Helper()
	for _, name := range names {
		w.annotate(name, v1alpha1.AnnotationSkipCleanup, v1alpha1.LabelValueTrue)
		w.remove(name)
	}
}

func mergePatch(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }

// until waits for the Proxy to meet a condition, and leaves its last state in p.
func until(t *testing.T, c client.Client, p *v1alpha1.Proxy, what string, met func() bool) {
	t.Helper()
	eventually.True(t, p.Name+" "+what, func() bool {
		var fresh v1alpha1.Proxy
		if c.Get(t.Context(), client.ObjectKeyFromObject(p), &fresh) != nil {
			return false
		}
		*p = fresh
		return met()
	})
}
