package pool

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestMain(m *testing.M) { controlplane.Main(m) }

func TestMembers_ALiveReadReturnsEveryPage(t *testing.T) {
	tier.Full(t, "it starts an API server and creates 501 Proxies")
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	live, err := client.New(controlplane.Config(t), client.Options{Scheme: scheme})
	if err != nil {
		t.Fatal(err)
	}
	key := types.NamespacedName{Namespace: "default", Name: "large"}
	owner := metav1.NewControllerRef(&metav1.ObjectMeta{Name: key.Name, UID: "uid"},
		v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
	want := sets.New[string]()
	var creations errgroup.Group
	creations.SetLimit(10)
	for i := range pageSize + 1 {
		p := &v1alpha1.Proxy{
			Namespace: key.Namespace, Name: fmt.Sprint("large-", i),
			Labels:          map[string]string{v1alpha1.LabelPool: key.Name},
			OwnerReferences: []metav1.OwnerReference{*owner},
			Spec:            v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: "cloud"},
		}
		want.Insert(p.Name)
		creations.Go(func() error { return live.Create(t.Context(), p) })
	}
	if err := creations.Wait(); err != nil {
		t.Fatal(err)
	}

	behind := fake.NewClientBuilder().WithScheme(scheme).WithIndex(&v1alpha1.Proxy{},
		indexPool, func(client.Object) []string { return nil }).Build()
	members, err := (&kubernetes{client: behind, live: live}).members(t.Context(), key, true)
	if err != nil {
		t.Fatal(err)
	}
	got := sets.New[string]()
	for _, p := range members {
		got.Insert(p.Name)
	}
	if len(members) != want.Len() || !got.Equal(want) {
		t.Errorf("got %d members, want %d; missing: %v", len(members), want.Len(), sets.List(want.Difference(got)))
	}
}
