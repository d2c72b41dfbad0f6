package gc

import (
	"cmp"
	"context"
	"slices"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// collect classifies the instances that one provider has listed, and deletes the orphans.
func (c *Collector) collect(
	ctx context.Context, h registry.Handle, l listing, live set[string], now time.Time,
) ProviderReport {
	r := ProviderReport{Name: h.Name, Err: l.err}
	m := c.memory[h.Name]
	log := ctrl.LoggerFrom(ctx)
	if provider.Postponed(l.err) {
		return r // A postponed list call only lengthens the interval, so the previous sweep's result stays valid.
	}

	if l.err != nil {
		m.dead = nil // an orphan must be seen in two consecutive sweeps, so start over
		log.Info("listing instances failed; the provider is left out of this sweep",
			"provider", h.Name, "class", provider.ClassName(l.err), "error", l.err.Error())
		c.o.Metrics.CollectionFailed(h.Name, OpList)
		return r
	}

	if len(l.Unread) > 0 {
		log.Info("some scopes could not be read; garbage collection skips their instances",
			"provider", h.Name, "unread", l.Unread)
	}

	doomed, instances, dead := sift(l.Instances, evidence{
		owner: c.o.Owner, namespace: c.o.Namespace, unread: l.Unread, live: live,
		before: m.dead, now: now, minAge: c.o.MinAge,
	}, &r)
	m.saw(dead)
	c.o.Metrics.Orphans(h.Name, len(dead))
	log.V(1).Info("instances judged", "provider", h.Name, "verdicts", r.Verdicts)
	if c.breaker(ctx, &r, m, doomed, instances) {
		c.removeAll(ctx, h, doomed, &r)
	}
	return r
}

// sift classifies every instance. It returns the orphans sorted by ID, the fleet size that the
// circuit breaker compares them with, and all instances whose Proxy is gone. The fleet size
// excludes instances that are foreign, in another namespace, in an unreadable scope or already
// being deleted, because counting them would raise the breaker's threshold.
func sift(
	listed []provider.Instance, e evidence, r *ProviderReport,
) (doomed []Orphan, instances int, dead set[sighting]) {
	r.Verdicts, dead = map[Verdict]int{}, set[sighting]{}
	for _, inst := range listed {
		v := judge(inst, e)
		r.Verdicts[v]++
		switch v {
		case Foreign, Elsewhere, Unread, Leaving:
		default:
			instances++
		}

		if v.dead() {
			dead.add(sightingOf(inst))
		}
		if v == Orphaned {
			doomed = append(doomed, orphanOf(inst))
		}
	}

	slices.SortFunc(doomed, func(a, b Orphan) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Identity, b.Identity))
	})
	return doomed, instances, dead
}

// removeAll deletes the orphans one at a time. If a backend (such as a host) does not respond or
// denies access, its remaining orphans are skipped in this sweep, so that one dead host cannot use
// up the time for all others.
func (c *Collector) removeAll(ctx context.Context, h registry.Handle, doomed []Orphan, r *ProviderReport) {
	targets, _ := instrument.As[provider.Targeter](h.Provider)
	broken := set[string]{}
	for _, o := range doomed {
		target := ""
		if targets != nil {
			target = targets.Target(o.ref())
		}

		if ctx.Err() != nil || broken.has(target) {
			r.Failed = append(r.Failed, o)
			continue
		}

		if !c.remove(ctx, h, o, r) && target != "" {
			broken.add(target)
		}
	}
}

// remove checks once more that the orphan's Proxy is gone, and then deletes the orphan. It returns
// false if the backend failed with a transient error or denied access, so that further calls to it
// are pointless.
func (c *Collector) remove(ctx context.Context, h registry.Handle, o Orphan, r *ProviderReport) bool {
	log := ctrl.LoggerFrom(ctx).WithValues(o.logged(h.Name)...)
	gone, err := c.gone(ctx, o)
	switch {
	case err != nil:
		log.Info("not deleting the orphan because rechecking its Proxy failed", "error", err.Error())
		c.o.Metrics.CollectionFailed(h.Name, OpRead)
		r.Failed = append(r.Failed, o)
		return true
	case !gone:
		log.Info("not deleting the instance because its Proxy exists")
		r.Revived = append(r.Revived, o)
		return true
	case c.o.DryRun:
		log.Info("WARNING: this orphan would be deleted (dry run)")
		r.Spared = append(r.Spared, o)
		return true
	}

	// Log before the call, so that there is a record even if the process dies during the deletion.
	log.Info("WARNING: deleting an orphan: an instance of this installation whose Proxy is gone")
	ctx, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
	defer cancel()

	if err := h.Provider.Delete(ctx, o.ref()); err != nil {
		log.Info("deleting the orphan failed; the next sweep tries again", "class",
			provider.ClassName(err), "error", err.Error())
		c.o.Metrics.CollectionFailed(h.Name, OpDelete)
		r.Failed = append(r.Failed, o)
		class := provider.Class(err)
		return class != provider.ErrTransient && class != provider.ErrDenied
	}

	c.o.Metrics.OrphanDeleted(h.Name)
	r.Deleted = append(r.Deleted, o)
	return true
}

// logged returns the key-value pairs that identify the orphan in a log line.
func (o Orphan) logged(providerName string) []any {
	return []any{
		"provider", providerName, "providerID", o.ID, "identity", o.Identity, "UID", o.UID, "attempt", o.Attempt,
		"proxy", o.Namespace + "/" + o.Name,
	}
}
