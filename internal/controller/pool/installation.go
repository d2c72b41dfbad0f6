package pool

import (
	"cmp"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// ownership says whether this installation can delete the instance of a member.
type ownership int

const (
	// ownershipConfirmed is also that of a member without an instance.
	ownershipConfirmed ownership = iota
	// ownershipUnconfirmed means that this installation has not looked up the instance yet.
	ownershipUnconfirmed
	// ownershipOther means that the instance was last seen with another installation's ID.
	ownershipOther
)

// ownershipOf reads the status that the Proxy controller writes. After a restart, the pool can be
// reconciled long before its members are, so the status may come from another installation.
func ownershipOf(p *v1alpha1.Proxy, installation string) ownership {
	rec := p.Status.Instance
	switch {
	case rec == nil:
		return ownershipConfirmed
	case ownerOf(rec) != "" && ownerOf(rec) != installation:
		return ownershipOther
	case rec.ObservedBy != installation:
		return ownershipUnconfirmed
	}
	return ownershipConfirmed
}

// ownerOf returns the installation ID that the instance was last seen with, or "" if the status does not
// say.
func ownerOf(rec *v1alpha1.InstanceRecord) string {
	return cmp.Or(rec.OtherInstallation, rec.ObservedBy)
}

func (m *member) owned() bool { return m.ownership == ownershipConfirmed }

func (m *member) foreign() bool { return m.ownership == ownershipOther }

// setCause marks m for replacement or deletion, unless its instance might outlive it. Every cause is set
// here.
func (d *decision) setCause(m *member, c cause) {
	switch {
	case c == causeNone, m.owned():
		m.cause = c
	case m.foreign():
		d.rotationBlock = cmp.Or(d.rotationBlock, d.otherInstallation())
	default:
		d.blockRotation(v1alpha1.PoolReasonOwnerUnconfirmed,
			fmt.Sprintf("member %s is kept until the operator has looked up its instance; "+
				"if this lasts, check that its provider works and that the CRDs have been upgraded", m.Name))
	}
}

// otherInstallation explains that the instances of some members belong to another installation, if
// any do.
func (d *decision) otherInstallation() explanation {
	foreign := filter(d.members, (*member).foreign)
	if len(foreign) == 0 {
		return explanation{}
	}

	// A message can advise only one ID, so it names the members that share the oldest member's.
	owner := ownerOf(foreign[0].Status.Instance)
	var names []string
	for _, m := range foreign {
		if ownerOf(m.Status.Instance) == owner {
			names = append(names, m.Name)
		}
	}

	return explanation{v1alpha1.PoolReasonOtherInstallation, fmt.Sprintf(
		"the pool neither replaces nor deletes these members, because their instances belong to installation %q and not to %q: %s; "+
			"if both watch this namespace, restrict one with --namespace; "+
			"if the operator was reinstalled, start it with --installation-id=%s; "+
			"if this cluster is a clone, delete the members, which leaves their instances running",
		owner, d.Installation, listNames(names), owner)}
}
