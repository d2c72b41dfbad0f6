package proxy_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kubernetes"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const (
	// podUser names the provider's user and its RoleBindings.
	podUser = "pod-provider"
	// controllers is the time limit for Kubernetes' controllers, including their start.
	controllers = eventually.Within(3 * time.Minute)
)

// cluster is a rig with the real kubernetes provider, which has permissions only in the namespaces
// a and b.
type cluster struct {
	*rig
	a, b    string
	guarded provider.Provider
}

// newCluster replaces $A, $B and $KUBECONFIG in the provider's configuration.
func newCluster(t *testing.T, config string) *cluster {
	t.Helper()
	x := &cluster{rig: newRig(t, providertest.KindGCP, providertest.BackendOptions{})}
	x.reads.disable()
	x.clock.SetTime(time.Now()) // The API server sets deletionTimestamp from the real clock.
	x.a = x.tenant()
	x.b = x.tenant()

	path := controlplane.Kubeconfig(t)
	access, err := clientcmd.LoadFromFile(path)
	must(t, err)
	for _, user := range access.AuthInfos {
		user.Impersonate = podUser
	}
	must(t, clientcmd.WriteToFile(*access, path))
	t.Setenv("KUBECONFIG", path)

	config = strings.NewReplacer("$A", x.a, "$B", x.b, "$KUBECONFIG", path).Replace(config)
	block, err := registry.ParseBlock(kubernetes.Type, fmt.Appendf(nil, "{allowClients: [10.0.0.0/8], %s}", config))
	must(t, err)
	pods, err := kubernetes.New(t.Context(), provider.Options{
		Name: x.providerName, Block: block, Owner: provider.Owner{Installation: "mine", Cluster: "here"},
		Window: provider.Window{Clock: x.clock, CallTimeout: callTimeout, Skew: skew},
	})
	must(t, err)
	x.guarded = instrument.WithGuard(pods, x.providerName, x.clock)
	x.providers[x.providerName] = registry.Handle{Name: x.providerName, Revision: "1", Provider: x.guarded}
	eventually.True(t, "the permissions to apply", x.check)
	return x
}

func (x *cluster) tenant() string {
	ns := &corev1.Namespace{GenerateName: "tenant-"}
	must(x.t, x.client.Create(x.t.Context(), ns))
	must(x.t, x.client.Create(x.t.Context(), binding(ns.Name)))
	return ns.Name
}

func binding(namespace string) *rbacv1.RoleBinding {
	return &rbacv1.RoleBinding{
		Namespace: namespace, Name: podUser,
		RoleRef:  rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: podUser}},
	}
}

func namespaceNamed(name string) *corev1.Namespace {
	return &corev1.Namespace{Name: name}
}

// check applies a health check to the circuit breakers, and reports whether every backend is ready.
func (x *cluster) check() bool {
	checker, _ := instrument.As[provider.Checker](x.guarded)
	statuses := checker.Check(x.t.Context())
	instrument.Report(x.guarded, statuses)
	return !slices.ContainsFunc(statuses, func(s provider.TargetStatus) bool { return !s.Ready })
}

// revoke deletes a RoleBinding or its namespace, and waits until the provider is denied access.
func (x *cluster) revoke(o client.Object) {
	must(x.t, x.client.Delete(x.t.Context(), o))
	controllers.True(x.t, "the permissions to end", func() bool { return !x.check() })
}

// serving creates a Proxy and reports its Pod as ready, as a kubelet would.
func (x *cluster) serving(namespace string) (types.NamespacedName, *corev1.Pod) {
	x.t.Helper()
	key := x.managed("exit", func(p *v1alpha1.Proxy) { p.Namespace = namespace })
	p := x.until(key, "a condition", func(p *v1alpha1.Proxy) bool { return reason(p) != "" })
	if reason(p) != v1alpha1.ReasonProvisioning {
		x.t.Fatalf("a new Proxy has the condition %+v", provisioned(p))
	}

	pod := &corev1.Pod{}
	pod.Namespace, pod.Name, _ = strings.Cut(p.Status.ProviderID, "/")
	must(x.t, x.client.Get(x.t.Context(), client.ObjectKeyFromObject(pod), pod))
	pod.Status.Phase = corev1.PodRunning
	pod.Status.PodIP = "10.1.0.1"
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	must(x.t, x.client.Status().Update(x.t.Context(), pod))
	x.untilRunning(key)
	return key, pod
}

// exists reads o again.
func (x *cluster) exists(o client.Object) bool {
	err := x.client.Get(x.t.Context(), client.ObjectKeyFromObject(o), o)
	must(x.t, client.IgnoreNotFound(err))
	return !apierrors.IsNotFound(err)
}

func (x *cluster) awaitDeletionTimestamp(key types.NamespacedName) {
	controllers.True(x.t, "the Proxy to be deleted", func() bool { return x.get(key).DeletionTimestamp != nil })
}

//nolint:paralleltest // the controllers act on the whole cluster
func TestCluster_ADeniedNamespaceStopsNoOther(t *testing.T) {
	controlplane.ControllerManager(t)
	for name, lost := range map[string]func(string) client.Object{
		"binding":   func(ns string) client.Object { return binding(ns) },
		"namespace": func(ns string) client.Object { return namespaceNamed(ns) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "namespaces: [$A, $B]")
			denied, _ := x.serving(x.a)
			x.revoke(lost(x.a))
			x.step(2 * time.Minute) // The next call is the circuit breaker's trial call.
			x.pass(denied)
			key, _ := x.serving(x.b)
			x.delete(key)
			x.until(key, "gone", gone)
		})
	}
}

//nolint:paralleltest // the controllers act on the whole cluster
func TestCluster_ADeletedNamespaceGoesWithoutItsBinding(t *testing.T) {
	controlplane.ControllerManager(t)
	for name, config := range map[string]string{
		"one of two": "namespaces: [$A, $B]", "the only one": "namespaces: [$A]",
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, config)
			key, pod := x.serving(x.a)
			x.revoke(binding(x.a))
			neverCreated := x.managed("new", func(p *v1alpha1.Proxy) { p.Namespace = x.a })
			x.pass(neverCreated)
			must(t, x.client.Delete(t.Context(), namespaceNamed(x.a)))

			for _, key := range []types.NamespacedName{key, neverCreated} {
				x.awaitDeletionTimestamp(key)
				x.until(key, "gone", gone)
			}

			controllers.True(t, "the namespace and the Pod to go", func() bool {
				return !x.exists(namespaceNamed(x.a)) && !x.exists(pod)
			})
		})
	}
}

//nolint:paralleltest // the controllers act on the whole cluster
func TestCluster_TheFinalizerStaysIfThePodCouldSurvive(t *testing.T) {
	controlplane.ControllerManager(t)
	for name, tc := range map[string]struct {
		config         string
		namespaceStays bool
	}{
		"the namespace stays":             {config: "namespaces: [$A, $B]", namespaceStays: true},
		"the Pod is in another namespace": {config: "namespace: $B"},
		"the Pod is in another cluster":   {config: "namespaces: [$A, $B], kubeconfig: '$KUBECONFIG'"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, tc.config)
			key, pod := x.serving(x.a)
			x.revoke(binding(pod.Namespace))
			if tc.namespaceStays {
				x.delete(key)
			} else {
				must(t, x.client.Delete(t.Context(), namespaceNamed(x.a)))
			}

			x.awaitDeletionTimestamp(key)
			for range 5 {
				x.pass(key)
				x.step(time.Hour)
			}

			if x.get(key) == nil {
				t.Error("the finalizer was removed")
			}
		})
	}
}

//nolint:paralleltest // the controllers act on the whole cluster
func TestCluster_ForegroundDeletionDrains(t *testing.T) {
	controlplane.ControllerManager(t)
	for name, released := range map[string]bool{"a new Pod": false, "a Pod of an earlier release": true} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "namespaces: [$A]")
			key, pod := x.serving(x.a)
			if released {
				x.upgrade(pod)
			}
			x.leases.hold(1)

			// The garbage collector may handle the Proxy before it has seen the Pod, so repeat the
			// deletion until it has handled both.
			controllers.True(t, "the garbage collector to handle the Pod", func() bool {
				must(t, x.client.Delete(t.Context(), x.get(key),
					client.PropagationPolicy(metav1.DeletePropagationForeground)))
				return !x.exists(pod) || metav1.GetControllerOf(pod) == nil
			})

			if !x.exists(pod) || pod.DeletionTimestamp != nil {
				t.Fatal("the Pod was deleted while it had a lease")
			}

			controllers.True(t, "only the operator's finalizer to remain", func() bool {
				return len(x.get(key).Finalizers) == 1
			})
			x.until(key, "draining", func(p *v1alpha1.Proxy) bool { return reason(p) == v1alpha1.ReasonDraining })
			x.leases.hold(0)
			x.until(key, "gone", gone)
			if x.exists(pod) {
				t.Error("the Pod has outlived its Proxy")
			}
		})
	}
}

// upgrade leaves the Proxy as the Pod's only owner, as earlier releases did, and runs the
// provider's watch until it has added another.
func (x *cluster) upgrade(pod *corev1.Pod) {
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.GetControllerOf(pod)}
	must(x.t, x.client.Update(x.t.Context(), pod))
	var watching sync.WaitGroup
	defer watching.Wait()

	ctx, cancel := context.WithCancel(x.t.Context())
	defer cancel()
	watcher, _ := instrument.As[provider.Watcher](x.guarded)
	watching.Go(func() { watcher.Watch(ctx, func(provider.Change) {}) })
	eventually.True(x.t, "a second owner", func() bool { return x.exists(pod) && len(pod.OwnerReferences) == 2 })
}
