package gitops

import (
	"strings"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// backedUp selects what Velero puts into a backup.
const backedUp = "velero.io/exclude-from-backup!=true"

func (w *world) proxies(selector string) []v1alpha1.Proxy {
	parsed, err := labels.Parse(selector)
	w.must(err)
	var list v1alpha1.ProxyList
	w.must(w.c.List(w.Context(), &list, client.InNamespace(w.ns), client.MatchingLabelsSelector{Selector: parsed}))
	return list.Items
}

func TestRestore_DoesNotDoubleAPoolOrLoseAnOrphan(t *testing.T) {
	w := newWorld(t)
	controlplane.ControllerManager(t)
	w.startOperator()
	pool := w.object("ProxyPool", "pool", onePool)
	key := client.ObjectKeyFromObject(pool)

	// Velero restores an object without its UID, owner references and status.
	restore := func(backup []v1alpha1.Proxy) {
		for _, p := range backup {
			metadata := metav1.ObjectMeta{Namespace: w.ns, Name: p.Name, Labels: p.Labels, Annotations: p.Annotations}
			w.must(w.c.Create(t.Context(), &v1alpha1.Proxy{ObjectMeta: metadata, Spec: p.Spec}))
		}
		w.must(w.apply(pool))
		w.await(pool, status.CurrentStatus, "")
	}
	remove := func(policy metav1.DeletionPropagation) {
		w.must(w.c.Delete(t.Context(), pool.DeepCopy(), client.PropagationPolicy(policy)))
		eventually.True(t, "the pool is gone", func() bool { return apierrors.IsNotFound(w.c.Get(t.Context(), key, pool.DeepCopy())) })
	}
	unowned := func() string {
		var live v1alpha1.ProxyPool
		w.must(w.c.Get(t.Context(), key, &live))
		if c := meta.FindStatusCondition(live.Status.Conditions, v1alpha1.ConditionUnownedProxies); c != nil {
			return c.Message
		}
		return ""
	}

	restore(nil)
	backup, export := w.proxies(backedUp), w.proxies("")
	remove(metav1.DeletePropagationForeground)
	restore(backup)
	members := w.proxies("")
	if len(members) != 1 {
		t.Fatalf("a restored pool of 1 runs %d Proxies", len(members))
	}

	remove(metav1.DeletePropagationOrphan)
	eventually.True(t, "the orphan is backed up", func() bool { return len(w.proxies(backedUp)) == 1 })

	restore(export)
	eventually.True(t, "the pool names the orphan and the exported member", func() bool {
		return strings.Contains(unowned(), members[0].Name) && strings.Contains(unowned(), export[0].Name)
	})
	if n := len(w.proxies("")); n != 3 {
		t.Errorf("there are %d Proxies, want one member and two others", n)
	}

	w.must(w.c.Delete(t.Context(), &export[0]))
	kept := members[0].DeepCopy()
	delete(kept.Labels, v1alpha1.LabelPool)
	w.must(w.c.Patch(t.Context(), kept, client.MergeFrom(&members[0])))
	eventually.True(t, "both remedies have ended the condition", func() bool { return unowned() == "" })
}
