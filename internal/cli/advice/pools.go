package advice

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// NoteRotationLimit states the default limit of a pool that rotates. setting is the flag or field
// that raises it.
func NoteRotationLimit(w io.Writer, pool *v1alpha1.ProxyPool, setting string) {
	r := pool.Spec.Rotation
	if r == nil || r.MaxPerHour != nil || r.AfterBans == nil && r.MaxAge == nil {
		return
	}

	limit := fmt.Sprint(max(ptr.Deref(pool.Spec.Replicas, 0), v1alpha1.MinReplacementsPerHour), " proxies an hour")
	if s := pool.Spec.Autoscaling; s != nil && s.MaxReplicas > v1alpha1.MinReplacementsPerHour {
		limit += ", or as many as it has if that is more"
	}
	fmt.Fprintf(w, "The pool %s replaces at most %s. A crawl that is banned more often stalls, so raise %s for it.\n",
		pool.Name, limit, setting)
}

// WarnAboutProvider prints what the provider of pool is known to have against it, so it belongs
// before the write that rents instances. It prints nothing for a pool with several providers, or
// for a user who may not read the ProviderHealth.
func WarnAboutProvider(ctx context.Context, notes io.Writer, c kube.Client, pool *v1alpha1.ProxyPool) {
	var health v1alpha1.ProviderHealth
	name := onlyProvider(pool)
	if name == "" || c.Get(ctx, kube.ObjectKey{Name: name}, &health) != nil {
		return
	}

	for _, target := range health.Status.Targets {
		if warning, ok := strings.CutPrefix(target.Message, provider.WarningPrefix); ok {
			fmt.Fprintf(notes, "Warning: provider %s: %s.\n", name, output.Printable(warning, ""))
			break
		}
	}

	if limit := int(health.Status.MaxInstances); limit > 0 {
		if warning := CapacityWarning(pool, limit, takenByOtherPools(ctx, c, pool)); warning != "" {
			fmt.Fprintf(notes, "Warning: %s.\n", warning)
		}
	}
}

// CapacityWarning says how a maxInstances of limit, of which other pools have taken some, holds
// pool back. It returns "" if it does not.
func CapacityWarning(pool *v1alpha1.ProxyPool, limit, taken int) string {
	size := int(ptr.Deref(pool.Spec.Replicas, 0))
	if pool.Spec.Autoscaling != nil {
		size = int(pool.Spec.Autoscaling.MaxReplicas)
	}

	strategy := ptr.Deref(pool.Spec.Strategy, v1alpha1.Strategy{})
	// The API server rejects the values for which these fail.
	surge, _ := intstr.GetScaledValueFromIntOrPercent(cmp.Or(strategy.MaxSurge,
		new(intstr.FromString(v1alpha1.DefaultMaxSurge))), size, true)
	unavailable, _ := intstr.GetScaledValueFromIntOrPercent(strategy.MaxUnavailable, size, false)
	room := max(limit-taken, 0)
	var effect string

	switch {
	case size > 0 && room == 0:
		effect = "can have no proxy"
	case size > room:
		effect = fmt.Sprintf("can have only %d of its %s", room, output.Counted(size, "proxy", "proxies"))
	case size+surge <= room || unavailable > 0:
		return ""
	case size == room:
		effect = fmt.Sprintf("cannot rotate while it has %s, because each replacement starts before the old proxy is deleted",
			output.Counted(size, "proxy", "proxies"))
	default:
		effect = fmt.Sprintf("can replace only %s at a time instead of %d",
			output.Counted(room-size, "proxy", "proxies"), surge)
	}

	others := ""
	if taken > 0 {
		others = fmt.Sprintf(" and other pools take %d", taken)
	}
	return fmt.Sprintf("the provider %s has maxInstances %d%s, so the pool %s %s. Raise maxInstances to %d in the providers file, or make the pool smaller",
		onlyProvider(pool), limit, others, pool.Name, effect, taken+size+surge)
}

// onlyProvider returns the provider of all placements of pool, or "" if they differ.
func onlyProvider(pool *v1alpha1.ProxyPool) string {
	if names := slices.Compact(objects.ProvidersOf(pool)); len(names) == 1 {
		return names[0]
	}
	return ""
}

// takenByOtherPools returns how many members the other pools that the user may list have, or are
// about to have, at the provider of pool.
func takenByOtherPools(ctx context.Context, c kube.Client, pool *v1alpha1.ProxyPool) (n int) {
	var pools v1alpha1.ProxyPoolList
	if err := c.List(ctx, &pools); apierrors.IsForbidden(err) {
		// Without the list, the warning covers only this pool.
		_ = c.List(ctx, &pools, kube.InNamespace(pool.Namespace))
	}

	name := onlyProvider(pool)
	for i := range pools.Items {
		if other := &pools.Items[i]; kube.ObjectKeyFromObject(other) != kube.ObjectKeyFromObject(pool) {
			n += membersAt(other, name)
		}
	}
	return n
}

func membersAt(pool *v1alpha1.ProxyPool, providerName string) (n int) {
	if onlyProvider(pool) == providerName {
		return int(ptr.Deref(pool.Spec.Replicas, pool.Status.DesiredReplicas))
	}

	providers := objects.ProvidersOf(pool)
	for _, status := range pool.Status.Placements {
		i := slices.IndexFunc(pool.Spec.Placements, func(p v1alpha1.PoolPlacement) bool {
			return p.Name == status.Name
		})
		if i >= 0 && providers[i] == providerName {
			n += int(status.Replicas)
		}
	}
	return n
}
