package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ProviderHealth reports the health of one provider's backends and is named after the provider. The operator creates,
// updates and deletes these objects.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=providerhealths,scope=Cluster,shortName=eph,categories=egress
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Accepted",type=string,JSONPath=`.status.conditions[?(@.type=="ConfigurationAccepted")].status`,description="Whether the provider's current configuration is active"
// +kubebuilder:printcolumn:name="Targets",type=string,JSONPath=`.status.summary`,description="Ready backends out of all backends"
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Type",type=string,JSONPath=`.status.type`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Checked",type=date,JSONPath=`.status.checkedTime`,priority=1,description="Age of the reported check; an unchanged result is refreshed every --provider-health-report-interval"
// +kubebuilder:printcolumn:name="Configuration",type=string,JSONPath=`.status.conditions[?(@.type=="ConfigurationAccepted")].message`,priority=1,description="Why the provider's current configuration is not active"
// +kubebuilder:printcolumn:name="Worst",type=string,JSONPath=`.status.worstTarget`,priority=1,description="The backend that has been failing for longest"
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
type ProviderHealth struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// status is the result of the latest health check.
	// +optional
	Status ProviderHealthStatus `json:"status,omitempty"`
}

// ProviderHealthList is a list of ProviderHealths.
// +kubebuilder:object:root=true
type ProviderHealthList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ProviderHealth `json:"items"`
}

// ProviderHealthStatus is the result of the latest health check. It is written when it changes and every report interval.
// Changes in latency or details alone do not cause a write.
type ProviderHealthStatus struct {
	// type is the provider's type.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Type string `json:"type,omitempty"`
	// revision identifies the provider configuration that was checked.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Revision string `json:"revision,omitempty"`
	// maxInstances is the provider's limit on instances. It is absent if there is none.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	MaxInstances int32 `json:"maxInstances,omitempty"`
	// checkedTime is when the reported check finished.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$`
	// +optional
	CheckedTime *metav1.Time `json:"checkedTime,omitempty"`
	// targetsReady is the number of backends that are ready.
	// +kubebuilder:validation:Minimum=0
	// +optional
	TargetsReady int32 `json:"targetsReady"`
	// targetsTotal is the number of backends.
	// +kubebuilder:validation:Minimum=0
	// +optional
	TargetsTotal int32 `json:"targetsTotal"`
	// targetsOmitted is the number of backends left out of targets because the list is full.
	// +kubebuilder:validation:Minimum=0
	// +optional
	TargetsOmitted int32 `json:"targetsOmitted,omitempty"`
	// summary shows the ready and total backends, such as "30/50".
	// +kubebuilder:validation:MaxLength=32
	// +optional
	Summary string `json:"summary,omitempty"`
	// worstTarget is the backend that has been failing for longest. It is empty when all are ready.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	WorstTarget string `json:"worstTarget,omitempty"`
	// targets lists the provider's backends, sorted by name. If there are more than 512, failing backends are kept first and
	// targetsOmitted counts the rest. Details are limited to 512 KiB in total; those of ready backends are dropped first.
	// +listType=map
	// +listMapKey=target
	// +kubebuilder:validation:MaxItems=512
	// +optional
	Targets []ProviderTarget `json:"targets,omitempty"`
	// conditions are Ready (every backend is ready) and ConfigurationAccepted (the provider's current configuration is active).
	// +kubebuilder:validation:XValidation:rule="self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))",message="lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z"
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=8
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ProviderTarget is a backend that can fail independently: an API server, a project or a host.
type ProviderTarget struct {
	// target is the backend's name, unique within the provider.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Target string `json:"target"`
	// ready is true if the operator can create and manage instances on this backend.
	Ready bool `json:"ready"`
	// reason is Reachable when the backend is ready, and otherwise names the failure.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	Reason string `json:"reason"`
	// message explains the reason. It may be empty.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Message string `json:"message,omitempty"`
	// latencyMillis is the backend's response time in milliseconds.
	// +kubebuilder:validation:Minimum=0
	// +optional
	LatencyMillis int64 `json:"latencyMillis"`
	// details holds diagnostic information, such as versions and remaining quota.
	// +kubebuilder:validation:MaxProperties=32
	// +optional
	Details map[string]ProviderDetail `json:"details,omitempty"`
	// lastTransitionTime is when ready last changed.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$`
	LastTransitionTime metav1.Time `json:"lastTransitionTime"`
}

// ProviderDetail is one diagnostic value of a backend.
// +kubebuilder:validation:MaxLength=256
type ProviderDetail string
