package operator

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

// createPool creates a pool of the crawl's provider, and waits until it is Ready.
func (x *crawl) createPool(spec string) *v1alpha1.ProxyPool {
	x.Helper()
	pool := &v1alpha1.ProxyPool{Namespace: x.ns, Name: "de"}
	pool.Spec.Template.Spec = v1alpha1.ProxyTemplateSpec{Provider: x.ns, Port: new(int32(x.port)), HealthCheck: &v1alpha1.HealthCheck{URL: x.origin}}
	fatal(x.T, yaml.UnmarshalStrict([]byte(spec), &pool.Spec))
	fatal(x.T, x.c.Create(x.Context(), pool))
	x.awaitPool(pool, "is Ready", func([]v1alpha1.Proxy) bool { return true })
	return pool
}

// members returns the Proxies of pools that are not being deleted.
func (x *crawl) members() []v1alpha1.Proxy {
	var list v1alpha1.ProxyList
	fatal(x.T, x.c.List(x.Context(), &list, client.InNamespace(x.ns), client.HasLabels{v1alpha1.LabelPool}))
	return slices.DeleteFunc(list.Items, func(p v1alpha1.Proxy) bool { return p.DeletionTimestamp != nil })
}

// awaitPool waits until the pool is Ready and up to date without extra members, and its members
// meet a condition.
func (x *crawl) awaitPool(pool *v1alpha1.ProxyPool, what string, met func([]v1alpha1.Proxy) bool) {
	x.Helper()
	eventually.Succeeds(x.T, "the pool "+what, func() error {
		fatal(x.T, x.c.Get(x.Context(), client.ObjectKeyFromObject(pool), pool))
		st, members := pool.Status, x.members()
		if st.ObservedGeneration != pool.Generation || len(members) != int(st.DesiredReplicas) || !met(members) ||
			!meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionReady) || !meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionUpToDate) {
			return fmt.Errorf("it has %d members and the status %+v", len(members), st)
		}
		return nil
	})
}

// deletePool deletes the pool, and checks that no instance is left once it is gone.
func (x *crawl) deletePool(pool *v1alpha1.ProxyPool) {
	x.Helper()
	fatal(x.T, x.c.Delete(x.Context(), pool))
	eventually.True(x.T, "the pool is gone", func() bool { return apierrors.IsNotFound(x.c.Get(x.Context(), client.ObjectKeyFromObject(pool), pool)) })
	if files, _ := filepath.Glob(filepath.Join(x.dir, "*")); len(files)+len(x.processes()) > 0 {
		x.Errorf("the files %v and the processes %v are left", files, x.processes())
	}
}

func TestPool_ScalesAndReplacesMembersWithoutFailingARequest(t *testing.T) {
	x := newCrawl(t, 178, 0, nil)
	g := x.startGateway()
	pool := x.createPool(`{replicas: 1, rotation: {afterBans: 1}, strategy: {maxSurge: 100%}}`)

	scale, subresource := &autoscalingv1.Scale{}, x.c.SubResource("scale")
	fatal(t, subresource.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":2}}`), client.WithSubResourceBody(scale)))
	if scale.Status.Selector != "crawl.example.com/pool=de" {
		t.Errorf("the scale subresource has the selector %q", scale.Status.Selector)
	}
	x.awaitPool(pool, "has two members", func(members []v1alpha1.Proxy) bool { return len(members) == 2 })

	stop := keepBusy(2, func(int) { g.exit(x.otherSite, "pool=de") })
	defer stop()
	banned := g.exit(x.site, "session=cart")
	if r := x.operator.crawler(t, testToken).send(http.MethodPost, "/v1/sessions/cart/report", "", `{"result":"banned"}`); r.status != http.StatusNoContent {
		t.Fatalf("the report: %+v", r)
	}
	x.awaitPool(pool, "has replaced the banned exit", func(members []v1alpha1.Proxy) bool {
		return !slices.ContainsFunc(members, func(p v1alpha1.Proxy) bool { return p.Status.ExitAddress == banned })
	})

	// On a Proxy outside a pool, the annotation would replace the instance in place.
	old := x.members()
	for i := range old {
		x.annotate(old[i].Name, v1alpha1.AnnotationReplace, "1")
	}
	x.awaitPool(pool, "has only new members", func(members []v1alpha1.Proxy) bool {
		return !slices.ContainsFunc(members, func(p v1alpha1.Proxy) bool { return p.UID == old[0].UID || p.UID == old[1].UID })
	})

	stop()
	x.deletePool(pool)
}

func TestPool_ScalesFromZeroAndBack(t *testing.T) {
	x := newCrawl(t, 179, 0, nil)
	g := x.startGateway()
	pool := x.createPool(`autoscaling: {maxReplicas: 3, loadPerProxy: 2, scaleDownDelay: 3s}`)

	start := time.Now()
	first, err := g.connect(x.site, "pool=de", "wait=30")
	fatal(t, err)
	_, err = first.begin("/")()
	fatal(t, err)
	timing.AtMost(t, "pool_from_zero", time.Since(start), 3*time.Second)

	tunnels := []*tunnel{first}
	for range 2 {
		more, err := g.connect(x.site)
		fatal(t, err)
		tunnels = append(tunnels, more)
	}
	x.awaitPool(pool, "has grown for three connections", func(members []v1alpha1.Proxy) bool { return len(members) == 2 })

	for _, c := range tunnels {
		c.Close()
	}
	x.awaitPool(pool, "has no members", func(members []v1alpha1.Proxy) bool { return len(members) == 0 })
	eventually.True(t, "no process is left", func() bool { return len(x.processes()) == 0 })
}

func TestPool_LeavesNoInstanceWhenTheOperatorIsKilled(t *testing.T) {
	tier.Full(t, "it restarts the operator twelve times")
	x := newCrawl(t, 180, 0, nil)
	pool := x.createPool(`{replicas: 3, strategy: {maxSurge: 1}}`)
	random := rand.New(rand.NewPCG(1, 2))

	for round := range 12 {
		fatal(t, x.c.Patch(t.Context(), pool, mergePatch(fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"crawl.example.com/replace":"%d"}}}}}`, round/3))))
		// The operator is killed after a random number of changes to the members, or once it has
		// finished.
		changes, last := 1+random.IntN(6), ""
		eventually.True(t, "the rollout proceeds", func() bool {
			members, versions, ready, done := x.members(), "", 0, 0
			for _, p := range members {
				if versions += p.ResourceVersion; meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionReady) {
					ready++
					if p.Status.Replaced == fmt.Sprint(round/3) {
						done++
					}
				}
			}
			if len(members) > 4 || ready < 3 {
				t.Fatalf("the pool has %d members, of which %d are Ready", len(members), ready)
			}
			if versions != last {
				changes, last = changes-1, versions
			}
			return changes < 0 || done == 3
		})

		x.operator.kill(t)
		x.operator = x.startOperator()
	}

	x.awaitPool(pool, "has settled", func([]v1alpha1.Proxy) bool { return true })
	x.deletePool(pool)
}

func TestPool_AnOperatorThatCannotWatchPoolsSaysSoOnceAndRecovers(t *testing.T) {
	tier.Full(t, "it waits for the operator to try three times")
	t.Parallel()
	for name, breakRequest := range map[string]func(*http.Request){
		"no CRD":        func(r *http.Request) { r.URL.Path += "-absent" },
		"no permission": func(r *http.Request) { r.Header.Set("Impersonate-User", "nobody") },
		"no permission to watch": func(r *http.Request) {
			if r.URL.Query().Has("watch") {
				r.Header.Set("Impersonate-User", "nobody")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, tries := newWorld(t), atomic.Int32{}
			c, env := w.c, interceptAPI(t, func(r *http.Request) func() {
				// The operator confirms a rejection with a second request.
				if strings.HasSuffix(r.URL.Path, "/proxypools") && tries.Add(1) <= 4 {
					breakRequest(r)
				}
				return nil
			})

			pool := &v1alpha1.ProxyPool{Namespace: w.ns, Name: "de"}
			pool.Spec.Replicas, pool.Spec.Template.Spec.Provider = ptr.To[int32](0), "none"
			fatal(t, c.Create(t.Context(), pool))

			operator := w.startWith(env)
			operator.eventually(t, "/v1/proxies", http.StatusOK)
			eventually.True(t, "the pool is managed", func() bool {
				return c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool) == nil && pool.Status.ObservedGeneration > 0
			})

			if log := operator.log.String(); strings.Count(log, "ProxyPools are ignored") != 1 || strings.Contains(log, `"level":"error"`) {
				t.Error("the operator did not log exactly one warning and no error")
			}

			fatal(t, c.Delete(t.Context(), pool))
			eventually.True(t, "the pool is gone", func() bool { return apierrors.IsNotFound(c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool)) })
		})
	}
}
