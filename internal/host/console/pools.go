package console

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

type poolRow struct{ *v1alpha1.ProxyPool }

func poolRows(v *view) []poolRow {
	pools := fromCluster(v, v.c.feeds.pools)
	rows := make([]poolRow, len(pools))
	for i := range pools {
		rows[i] = poolRow{&pools[i]}
	}
	return rows
}

func poolsPage(v *view) any {
	rows, only := poolRows(v), v.Query.Get("pool")
	return pageOf(v, "page", slices.DeleteFunc(rows, func(p poolRow) bool { return only != "" && only != p.Key() }), 6)
}

// Key is namespace/name.
func (p poolRow) Key() string { return p.Namespace + "/" + p.Name }

// State is the reason of the Ready condition.
func (p poolRow) State() badge {
	switch ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); {
	case ready == nil:
		return stateStarting
	case ready.Status == metav1.ConditionTrue:
		return badge{ready.Reason, "ok"}
	case normal(ready.Reason):
		return badge{ready.Reason, "idle"}
	default:
		return badge{ready.Reason, "bad"}
	}
}

// Problems are the conditions that need a person, without repeated messages.
func (p poolRow) Problems() (problems []metav1.Condition) {
	for _, c := range p.Status.Conditions {
		if !normal(c.Reason) && !slices.ContainsFunc(problems, func(o metav1.Condition) bool {
			return o.Message == c.Message
		}) {
			problems = append(problems, c)
		}
	}
	return problems
}

func normal(reason string) bool {
	return slices.Contains([]string{
		v1alpha1.ReasonReady, v1alpha1.ReasonDeleting, v1alpha1.PoolReasonScaledToZero,
		v1alpha1.PoolReasonStarting, v1alpha1.PoolReasonUpToDate,
		v1alpha1.PoolReasonRollingOut, v1alpha1.PoolReasonNotBlocked,
	}, reason)
}

// Budget is rotation.maxPerHour or its default.
func (p poolRow) Budget() int32 {
	return ptr.Deref(ptr.Deref(p.Spec.Rotation, v1alpha1.Rotation{}).MaxPerHour,
		max(p.Status.DesiredReplicas, v1alpha1.MinReplacementsPerHour))
}

// Spent is the number of replacements that count against Budget now.
func (p poolRow) Spent() (spent int64) {
	for _, r := range p.Status.Rotation.Recent {
		if time.Since(r.LastTime.Time) <= time.Hour {
			spent += int64(r.Count)
		}
	}
	return spent
}

type placementRow struct {
	v1alpha1.PlacementStatus
	Provider, Zone string
	Weight         int32
}

// Placements joins the status of each placement with its spec and the template.
func (p poolRow) Placements() (rows []placementRow) {
	zone := func(at *v1alpha1.Placement) string {
		where := ptr.Deref(at, v1alpha1.Placement{})
		return cmp.Or(where.Zone, where.Region)
	}

	template := &p.Spec.Template.Spec
	for _, status := range p.Status.Placements {
		var spec v1alpha1.PoolPlacement
		if i := slices.IndexFunc(p.Spec.Placements, func(o v1alpha1.PoolPlacement) bool {
			return o.Name == status.Name
		}); i >= 0 {
			spec = p.Spec.Placements[i]
		}

		rows = append(rows, placementRow{
			PlacementStatus: status, Provider: cmp.Or(spec.Provider, template.Provider),
			Zone:   cmp.Or(zone(spec.Placement), zone(template.Placement)),
			Weight: ptr.Deref(spec.Weight, 1),
		})
	}
	return rows
}
