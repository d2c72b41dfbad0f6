package proxy_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

func TestStraysAreRemovedOnlyWhileTheRecordedInstanceExists(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(x *rig, p *v1alpha1.Proxy)
		left    int
	}{
		"the recorded one runs": {func(*rig, *v1alpha1.Proxy) {}, 1},
		"the recorded one cannot be read": {
			func(x *rig, _ *v1alpha1.Proxy) { x.backend.SetUnread("zone-a", true) }, 2,
		},
		"the stray stands under the recorded ID":  {func(x *rig, p *v1alpha1.Proxy) { x.strays = nil }, 2},
		"the object changed since the pass began": {func(x *rig, p *v1alpha1.Proxy) { x.editBehindCache(p) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := x.managed("a")
			p := x.untilRunning(key)
			marks := provider.Marks{
				UID: string(p.UID), Namespace: p.Namespace, Name: p.Name,
				Installation: "mine", Cluster: "here", Spec: "v1-0", Attempt: 5,
			}
			x.backend.Place("zones/zone-b/instances/"+provider.NameFromUID(string(p.UID)), marks.ToMap(), 3128)
			x.refreshList(p)
			c.prepare(x, p)
			x.pass(key)
			if n := x.instances(); n != c.left {
				t.Fatalf("%d instances, want %d: %+v", n, c.left, x.backend.Instances())
			}

			if got := x.get(key).Status; got.Instance.Attempt != 1 || got.IP != p.Status.IP {
				t.Fatalf("the recorded one was touched: %+v", got)
			}
		})
	}
}

// A user has cloned the machine, including its ownership labels. The clone has a different name, so
// the operator must not delete it.
func TestACloneIsNoStray(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	p := x.untilRunning(key)
	clones := []string{p.Status.ProviderID + "-1", "zones/zone-b/instances/clone"}
	x.clone(p, clones...)
	before := x.backend.Instances()
	x.refreshList(p)

	gets := x.backend.Calls(providertest.OpGet)
	x.pass(key)
	if left := x.backend.Instances(); !reflect.DeepEqual(left, before) || x.backend.Calls(providertest.OpGet) != gets {
		t.Fatalf("%d calls to look at the instance, left are %+v", x.backend.Calls(providertest.OpGet)-gets, left)
	}

	x.delete(key)
	x.until(key, "gone", gone)
	before = slices.DeleteFunc(before, func(l providertest.Leftover) bool { return l.ID == p.Status.ProviderID })
	if left := x.backend.Instances(); !reflect.DeepEqual(left, before) || len(left) != len(clones) {
		t.Fatalf("left %+v, want the clones %+v", left, before)
	}
}

// clone adds copies of p's instance, with all of its labels, to the fake backend under the given IDs.
func (x *rig) clone(p *v1alpha1.Proxy, ids ...string) {
	all := x.backend.Instances()
	i := slices.IndexFunc(all, func(l providertest.Leftover) bool { return l.ID == p.Status.ProviderID })
	for _, id := range ids {
		x.backend.Place(id, all[i].Marks.ToMap(), 3128)
	}
}

// refreshList simulates the periodic list of instances. The instance in p's status is reported as
// seen, and all others as duplicates.
func (x *rig) refreshList(p *v1alpha1.Proxy) {
	x.t.Helper()
	listing, err := x.providers[x.providerName].Provider.ListByTag(x.t.Context())
	must(x.t, err)
	x.strays = map[string][]provider.Instance{}

	for _, inst := range listing.Instances {
		if inst.ID == p.Status.ProviderID {
			x.seen[inst.Marks.UID] = inst
		} else {
			x.strays[inst.Marks.UID] = append(x.strays[inst.Marks.UID], inst)
		}
	}
}

// editBehindCache freezes the reconciler's cache at p and then edits the Proxy, so that the cached
// copy is stale.
func (x *rig) editBehindCache(p *v1alpha1.Proxy) {
	x.r.Client = &stale{Client: x.client, old: p.DeepCopy()}
	x.edit(clientKey(p), func(p *v1alpha1.Proxy) { p.Spec.Cordoned = true })
}
