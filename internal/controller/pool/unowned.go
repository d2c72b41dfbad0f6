package pool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
)

const (
	// labelNoBackup keeps a member out of Velero's backups. A restore drops owner references, so a
	// restored member would run beside the members that its restored pool creates.
	labelNoBackup = "velero.io/exclude-from-backup"
	// annotationNoBackup names the pool that has set labelNoBackup. Without it, the label is the
	// user's and is never removed.
	annotationNoBackup = v1alpha1.Group + "/excluded-from-backup-by"
	// maxNamed bounds the names in a condition's message.
	maxNamed = 5
)

// formerPool returns the name of the pool that p comes from if no pool controls p, and otherwise "".
func formerPool(p *v1alpha1.Proxy) string {
	if p.PoolRef() != nil {
		return ""
	}
	return cmp.Or(p.Labels[v1alpha1.LabelPool], p.Annotations[annotationNoBackup])
}

// reportUnowned names the Proxies that have the pool's label but no owner. The pool does not adopt
// them, because a restored member looks the same as one that was orphaned on purpose.
func (d *decision) reportUnowned() {
	var names []string
	for _, p := range d.Unowned {
		if p.DeletionTimestamp.IsZero() && p.Labels[v1alpha1.LabelPool] == d.Pool.Name {
			names = append(names, p.Name)
		}
	}

	if len(names) == 0 {
		meta.RemoveStatusCondition(&d.status.Conditions, v1alpha1.ConditionUnownedProxies)
		return
	}

	message := fmt.Sprintf("the pool neither counts nor deletes these Proxies, which have its label but no owner: %s; "+
		"delete them if they come from a restore, or remove their label %s to keep them", listNames(names),
		v1alpha1.LabelPool)
	d.condition(v1alpha1.ConditionUnownedProxies, true, explanation{v1alpha1.PoolReasonRestoredOrOrphaned, message})
}

// listNames sorts names, and joins the first of them for a condition's message.
func listNames(names []string) string {
	slices.Sort(names)
	list := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if len(names) > maxNamed {
		list += fmt.Sprintf(" and %d more", len(names)-maxNamed)
	}
	return list
}

// includeInBackups removes labelNoBackup from former members, because no pool would create them
// again after a restore. Each write causes another reconcile, which continues with the rest.
func (r *run) includeInBackups(ctx context.Context) error {
	excluded := slices.DeleteFunc(slices.Clone(r.unowned), func(p *v1alpha1.Proxy) bool {
		return p.Annotations[annotationNoBackup] == ""
	})
	for _, p := range excluded[:min(len(excluded), maxActions)] {
		next := p.DeepCopy()
		delete(next.Labels, labelNoBackup)
		delete(next.Annotations, annotationNoBackup)

		write := fmt.Sprintf("removing the label %s from the former member %s", labelNoBackup, p.Name)
		err := r.cluster.update(ctx, p, next)
		rejection.Report(r.Events, "Proxy", p, write, err)
		if err != nil {
			return fmt.Errorf("%s: %w", write, err)
		}
	}
	return nil
}
