package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Pools are the metrics of ProxyPools.
type Pools struct {
	members   *prometheus.Desc
	load      *prometheus.Desc
	condition *prometheus.Desc
	failing   *prometheus.Desc
	deleted   *prometheus.CounterVec

	mu       sync.Mutex
	observed map[types.NamespacedName]observedPool
}

type observedPool struct {
	status *v1alpha1.ProxyPoolStatus
	load   int
}

func newPools(s *set) *Pools {
	p := &Pools{
		members: newDesc("pool_members",
			"Members of a ProxyPool by state: desired, current, ready or updated.",
			"namespace", "pool", "state"),
		load: newDesc("pool_load",
			"Leases, gateway connections without a lease and waiting requests of a ProxyPool.",
			"namespace", "pool"),
		condition: newDesc("pool_condition", "1 for the current status and reason of each condition of a ProxyPool.",
			"namespace", "pool", "condition", "status", "reason"),
		failing: newDesc("pool_placement_failures",
			"Consecutive failures to create a member in a placement of a ProxyPool.",
			"namespace", "pool", "placement"),
		deleted: s.counter("pool_members_deleted_total",
			"Members that a ProxyPool has deleted, by cause: banned, exit_repeated, expired, unhealthy, "+
				"outdated, failed, scaled_down or pool_deleted.", "namespace", "pool", "cause"),
		observed: map[types.NamespacedName]observedPool{},
	}

	s.add(poolCollector{p})
	return p
}

// PoolObserved records the status and load of a pool for the following scrapes. status must not be
// changed afterwards.
func (p *Pools) PoolObserved(key types.NamespacedName, status *v1alpha1.ProxyPoolStatus, load int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.observed[key] = observedPool{status, load}
}

// PoolMemberDeleted counts one member that a pool has deleted.
func (p *Pools) PoolMemberDeleted(key types.NamespacedName, cause string) {
	p.deleted.WithLabelValues(key.Namespace, key.Name, cause).Inc()
}

// PoolGone drops the series of a pool.
func (p *Pools) PoolGone(key types.NamespacedName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.observed[key]; known {
		delete(p.observed, key)
		p.deleted.DeletePartialMatch(prometheus.Labels{"namespace": key.Namespace, "pool": key.Name})
	}
}

type poolCollector struct{ *Pools }

func (c poolCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.members, c.load, c.condition, c.failing} {
		ch <- d
	}
}

func (c poolCollector) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for key, o := range c.observed {
		st := o.status
		for state, n := range map[string]int32{
			"desired": st.DesiredReplicas,
			"current": st.Replicas,
			"ready":   st.ReadyReplicas,
			"updated": st.UpdatedReplicas,
		} {
			ch <- gaugeOf(c.members, int(n), key.Namespace, key.Name, state)
		}

		ch <- gaugeOf(c.load, o.load, key.Namespace, key.Name)
		for _, cond := range st.Conditions {
			ch <- gaugeOf(c.condition, 1, key.Namespace, key.Name, cond.Type, string(cond.Status), cond.Reason)
		}

		for _, p := range st.Placements {
			failures := 0
			if p.Failure != nil {
				failures = int(p.Failure.Count)
			}
			ch <- gaugeOf(c.failing, failures, key.Namespace, key.Name, p.Name)
		}
	}
}
