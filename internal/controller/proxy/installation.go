package proxy

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// recordInstallation stages which installation the instance of a pool's member belongs to. The pool
// removes only members whose instance this installation can delete. err is the error, or nil, of a call
// that has shown what exists under the instance's ID.
func (ps *pass) recordInstallation(err error) {
	if ps.p.PoolRef() == nil {
		return
	}

	rec, other := ps.p.Status.Instance, provider.OtherInstallation(err)
	if rec.OtherInstallation != "" && other == "" {
		// The pool replaces a member that has not been Ready for too long. The time under the wrong
		// ID must not count, so Ready is set again with a new transition time.
		meta.RemoveStatusCondition(&ps.p.Status.Conditions, v1alpha1.ConditionReady)
	}
	rec.ObservedBy = ps.r.Installation
	rec.OtherInstallation = other
}
