package gc

import (
	"strings"
	"time"

	"github.com/google/uuid"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Verdict is the collector's classification of one listed instance.
type Verdict string

// The verdicts, in the order in which they are checked. An instance gets the first verdict that applies.
const (
	// Foreign means that the instance's ownership labels belong to another installation or are
	// invalid, or that the instance's name is not derived from the Proxy UID in those labels.
	Foreign Verdict = "foreign"
	// Elsewhere means that the instance's Proxy is in a namespace that this operator does not manage.
	Elsewhere Verdict = "elsewhere"
	// Unread means that the instance is in a scope, such as a zone or host, that the provider could
	// not read completely.
	Unread Verdict = "unread"
	// Live means that the instance's Proxy exists.
	Live Verdict = "live"
	// Unidentified means that the Proxy is gone, but the backend reports no unique identity to use
	// as a precondition for the deletion.
	Unidentified Verdict = "unidentified"
	// Leaving means that the instance is already being deleted.
	Leaving Verdict = "leaving"
	// Unclear means that the instance is in a state that the operator does not recognize, for
	// example under repair. The instance is not deleted until it returns to a known state.
	Unclear Verdict = "unclear"
	// Young means that the instance's age is unknown or at most MinAge.
	Young Verdict = "young"
	// Fresh means that the previous sweep did not see the instance without a Proxy.
	Fresh Verdict = "fresh"
	// Orphaned means that the instance may be deleted, unless the circuit breaker blocks the deletion.
	Orphaned Verdict = "orphaned"
)

// dead reports whether the verdict says that the instance's Proxy is gone.
func (v Verdict) dead() bool {
	return v == Leaving || v == Unclear || v == Young || v == Fresh || v == Orphaned
}

// sighting identifies a listed instance across sweeps by its ID (which can be reused), its unique
// backend identity and its Proxy's UID.
type sighting struct{ id, identity, uid string }

func sightingOf(inst provider.Instance) sighting {
	return sighting{id: inst.ID, identity: inst.Identity, uid: inst.Marks.UID}
}

// set is a set of comparable things.
type set[T comparable] map[T]struct{}

func (s set[T]) add(v T)      { s[v] = struct{}{} }
func (s set[T]) has(v T) bool { _, ok := s[v]; return ok }

// evidence holds all inputs that judge needs to classify the instances of one provider.
type evidence struct {
	owner provider.Owner
	// namespace is the namespace to which the operator is restricted, or empty for all namespaces.
	namespace string
	// unread lists the scopes, such as zones or hosts, that the provider could not read.
	unread []string
	// live holds the UIDs of all Proxies, which were listed after the instances.
	live set[string]
	// before holds the instances that had no Proxy in the previous sweep. It is empty if that sweep
	// failed or was skipped.
	before set[sighting]
	now    time.Time
	minAge time.Duration
}

// judge classifies one instance. It has no side effects, and it is the only place that makes this
// decision.
func judge(inst provider.Instance, e evidence) Verdict {
	switch {
	case !owned(inst.Marks, e.owner):
		return Foreign
	case !provider.NamedFor(inst.ID, inst.Marks.UID):
		return Foreign
	case e.namespace != "" && inst.Marks.Namespace != e.namespace:
		return Elsewhere
	case within(inst.ID, e.unread):
		return Unread
	case e.live.has(inst.Marks.UID):
		return Live
	case inst.Identity == "":
		return Unidentified
	case inst.State == provider.StateDeleting:
		return Leaving
	case inst.State == provider.StateUnknown:
		return Unclear
	case !older(inst.CreatedAt, e.now, e.minAge):
		return Young
	case !e.before.has(sightingOf(inst)):
		return Fresh
	}
	return Orphaned
}

// owned reports whether the ownership labels m are complete, are well formed, and name this
// installation and cluster. A spec hash in the format of a newer operator version is accepted.
func owned(m provider.Marks, owner provider.Owner) bool {
	return owner.Owns(m) &&
		uuid.Validate(m.UID) == nil &&
		provider.ValidSpecMark(m.Spec) &&
		len(validation.IsDNS1123Label(m.Namespace)) == 0 &&
		len(validation.IsDNS1123Subdomain(m.Name)) == 0
}

// within reports whether id lies in one of the scopes. A scope is a sequence of adjacent path
// elements of an ID, such as "zones/b".
func within(id string, scopes []string) bool {
	for _, s := range scopes {
		if strings.Contains("/"+id+"/", "/"+strings.Trim(s, "/")+"/") {
			return true
		}
	}
	return false
}

// older reports whether more than age has passed since created. An unknown creation time counts as
// not older. So does a time in the future, which means that it was misread or that one of the two
// clocks is wrong.
func older(created, now time.Time, age time.Duration) bool {
	return !created.IsZero() && now.Sub(created) > age
}
