package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// KindProxyPool is the kind in the controller reference of a pool's members.
const KindProxyPool = "ProxyPool"

// Names that the operator puts on pools and their members.
const (
	// FinalizerMembers keeps a deleted ProxyPool until its members are gone.
	FinalizerMembers = Group + "/members"

	// LabelPool and AttributePool hold the name of a member's pool.
	LabelPool     = Group + "/pool"
	AttributePool = "pool"
	// LabelPoolPlacement holds the name of a member's placement.
	LabelPoolPlacement = Group + "/pool-placement"
	// LabelPoolTemplateHash identifies the fields of the template that a member's instance was created from.
	LabelPoolTemplateHash = Group + "/pool-template-hash"
	// AnnotationPoolKeys lists the labels, annotations and attributes that a member got from the template, so that they can be removed
	// when the template no longer has them.
	AnnotationPoolKeys = Group + "/pool-keys"
	// AnnotationPoolCheckHash identifies the health check that the pool last wrote to a member. Admission
	// may have changed the member's own health check since.
	AnnotationPoolCheckHash = Group + "/pool-check-hash"
	// AnnotationPoolFieldsHash does the same for the other fields that a pool updates in place.
	AnnotationPoolFieldsHash = Group + "/pool-fields-hash"
)

// MinReplacementsPerHour is the default of rotation.maxPerHour for pools with fewer desired members than that.
const MinReplacementsPerHour = 10

// ReasonOutdated is the reason of the Provisioned condition of a member that keeps serving until its pool replaces it.
const ReasonOutdated = "Outdated"

// Condition types of a ProxyPool, besides ConditionReady, which is True when at least the desired number of members is Ready
// and no member's instance belongs to another installation.
const (
	// ConditionUpToDate is True when every member matches the template.
	ConditionUpToDate = "UpToDate"
	// ConditionRotationBlocked is True when members that are banned, old or unhealthy are not being replaced.
	ConditionRotationBlocked = "RotationBlocked"
	// ConditionUnownedProxies is present while Proxies have the pool's label but no pool controls them. Its message names them.
	ConditionUnownedProxies = "UnownedProxies"
)

// Reasons of the conditions of a ProxyPool, besides ReasonReady and ReasonDeleting.
const (
	PoolReasonScaledToZero = "ScaledToZero"
	PoolReasonStarting     = "Starting"
	PoolReasonUpToDate     = "UpToDate"
	PoolReasonRollingOut   = "RollingOut"
	PoolReasonNotBlocked   = "NotBlocked"

	// These can be the reason of Ready, UpToDate and RotationBlocked.
	PoolReasonMembersFailing  = "MembersFailing"
	PoolReasonMemberRejected  = "MemberRejected"
	PoolReasonNoPlacement     = "NoPlacement"
	PoolReasonNoRoomToSurge   = "NoRoomToSurge"
	PoolReasonDeletionBacklog = "DeletionBacklog"
	// PoolReasonOtherInstallation says that the instance of a member has another installation's ID.
	PoolReasonOtherInstallation = "OtherInstallation"

	PoolReasonBudgetExhausted = "BudgetExhausted"
	PoolReasonExitUnknown     = "ExitUnknown"
	PoolReasonExitsRepeat     = "ExitsRepeat"
	PoolReasonMostUnhealthy   = "MostUnhealthy"
	// PoolReasonOwnerUnconfirmed says that a member stays until the operator has looked up its instance.
	PoolReasonOwnerUnconfirmed = "OwnerUnconfirmed"

	PoolReasonRestoredOrOrphaned = "RestoredOrOrphaned"
)

// PoolRef returns the controller reference of p if it is a member of a pool, and otherwise nil. The result must not be changed.
func (p *Proxy) PoolRef() *metav1.OwnerReference {
	if ref := metav1.GetControllerOfNoCopy(p); ref != nil && ref.Kind == KindProxyPool && ref.APIVersion == Group+"/"+GroupVersion().Version {
		return ref
	}
	return nil
}

// DefaultMaxSurge applies if strategy.maxSurge is not set.
const DefaultMaxSurge = "25%"
