package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ProxyPoolStatus is the state that the operator last observed. ProxyStatus explains the rules on its times.
type ProxyPoolStatus struct {
	// observedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// desiredReplicas is spec.replicas, or the number that autoscaling has chosen.
	// +optional
	DesiredReplicas int32 `json:"desiredReplicas"`
	// replicas is the number of members that are not being deleted.
	// +optional
	Replicas int32 `json:"replicas"`
	// readyReplicas is the number of members that are Ready and not being deleted.
	// +optional
	ReadyReplicas int32 `json:"readyReplicas"`
	// updatedReplicas is the number of members that match the template and are not being deleted.
	// +optional
	UpdatedReplicas int32 `json:"updatedReplicas"`
	// selector is the label selector of the members.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Selector string `json:"selector,omitempty"`
	// lastOrdinal is the highest number that the operator has seen at the end of a member's name.
	// +kubebuilder:validation:Minimum=0
	// +optional
	LastOrdinal int64 `json:"lastOrdinal,omitempty"`
	// placements has one entry for each placement. A pool without spec.placements has one named default.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=32
	// +optional
	Placements []PlacementStatus `json:"placements,omitempty"`
	// rotation is what the operator must remember across restarts to limit replacements.
	// +optional
	Rotation RotationStatus `json:"rotation,omitempty,omitzero"`
	// conditions are Ready, UpToDate and RotationBlocked. Reconciling, Stalled and UnownedProxies are present only while they are True.
	// +kubebuilder:validation:XValidation:rule="self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))",message="lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z"
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// PlacementStatus is the state of one placement.
type PlacementStatus struct {
	// name is the name of the placement.
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// replicas is the number of its members that are not being deleted.
	Replicas int32 `json:"replicas"`
	// readyReplicas is the number of those members that are Ready.
	ReadyReplicas int32 `json:"readyReplicas"`
	// failure describes the last failure to create a member here. It is removed when the placement is changed or a later member
	// becomes Ready. After a quota error, only a member that becomes Ready after retryTime counts.
	// +optional
	Failure *PlacementFailure `json:"failure,omitempty"`
}

// PlacementFailure says why and for how long a placement is skipped.
type PlacementFailure struct {
	// reason is the reason that the failed member reported.
	// +kubebuilder:validation:MaxLength=64
	Reason string `json:"reason"`
	// message is the message that the failed member reported.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
	// templateHash identifies the template that failed.
	// +kubebuilder:validation:MaxLength=64
	TemplateHash string `json:"templateHash"`
	// count is the number of consecutive failures. Each one doubles the time for which the placement is skipped.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	Count int32 `json:"count"`
	// retryTime is when the placement is tried again.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	RetryTime metav1.MicroTime `json:"retryTime"`
	// capacity is how many members the provider had when it reported a quota or a stock-out. Until retryTime, the placement gets
	// new members only while the provider has fewer.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	Capacity int32 `json:"capacity,omitempty"`
}

// RotationStatus limits the replacements of a pool.
type RotationStatus struct {
	// recent counts the replacements that spec.rotation.maxPerHour applies to, by minute. Entries older than an hour are ignored.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Recent []Replacements `json:"recent,omitempty"`
	// repeatedExits counts the consecutive new members whose exit was already banned.
	// +optional
	RepeatedExits *Replacements `json:"repeatedExits,omitempty"`
}

// Replacements is a number of replacements.
type Replacements struct {
	// count is their number.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	Count int32 `json:"count"`
	// lastTime is when the last one began.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	LastTime metav1.MicroTime `json:"lastTime"`
}
