package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// ProxyPool keeps a number of Managed Proxies, and replaces those that are banned, old, unhealthy or out of date.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:resource:shortName=epp,categories=egress
// +kubebuilder:printcolumn:name="Desired",type=integer,JSONPath=`.status.desiredReplicas`
// +kubebuilder:printcolumn:name="Current",type=integer,JSONPath=`.status.replicas`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyReplicas`
// +kubebuilder:printcolumn:name="Up-to-date",type=integer,JSONPath=`.status.updatedReplicas`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Rollout",type=string,JSONPath=`.status.conditions[?(@.type=="UpToDate")].reason`
// +kubebuilder:printcolumn:name="Rotation",type=string,JSONPath=`.status.conditions[?(@.type=="RotationBlocked")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63",message="metadata.name must be at most 63 characters, because it becomes a label and an attribute of the members"
type ProxyPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state of the pool.
	// +required
	Spec ProxyPoolSpec `json:"spec"`
	// status is the state that the operator last observed.
	// +kubebuilder:default={observedGeneration: 0}
	// +optional
	Status ProxyPoolStatus `json:"status,omitempty"`
}

// ProxyPoolList is a list of ProxyPools.
// +kubebuilder:object:root=true
type ProxyPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ProxyPool `json:"items"`
}

// ProxyPoolSpec is the desired state of a ProxyPool.
//
// +kubebuilder:validation:XValidation:rule="has(self.replicas) != has(self.autoscaling)",message="exactly one of replicas and autoscaling must be set; an apply does not remove replicas after kubectl scale, so replace it with autoscaling in kubectl edit; to resize an autoscaled pool, change minReplicas and maxReplicas",fieldPath=".replicas"
// +kubebuilder:validation:XValidation:rule="has(self.template.spec.provider) || (has(self.placements) && self.placements.all(p, has(p.provider)))",message="provider is required unless every placement names one",reason=FieldValueRequired,fieldPath=".template.spec.provider"
// +kubebuilder:validation:XValidation:rule="!has(self.autoscaling) || !has(self.autoscaling.loadPerProxy) || !has(self.template.spec.maxConcurrentLeases) || self.autoscaling.loadPerProxy <= self.template.spec.maxConcurrentLeases",message="loadPerProxy must not be greater than template.spec.maxConcurrentLeases",fieldPath=".autoscaling.loadPerProxy"
// +kubebuilder:validation:XValidation:rule="!has(self.placements) || !has(self.template.spec.attributes) || self.placements.all(p, !has(p.attributes) || size(p.attributes) + size(self.template.spec.attributes) <= 31)",message="the template and a placement may have at most 31 attributes together",fieldPath=".placements"
type ProxyPoolSpec struct {
	// replicas is the number of members. Set either replicas or autoscaling.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Replicas *int32 `json:"replicas,omitempty"`
	// autoscaling derives the number of members from the load.
	// +optional
	Autoscaling *Autoscaling `json:"autoscaling,omitempty"`
	// template describes the members.
	// +required
	Template ProxyTemplate `json:"template"`
	// placements spread the members over providers and locations. If one fails, the others take its share.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.exists(p, !has(p.weight) || p.weight > 0)",message="at least one placement must have a weight above 0"
	// +optional
	Placements []PoolPlacement `json:"placements,omitempty"`
	// rotation says when a working member is replaced to get a new exit.
	// +optional
	Rotation *Rotation `json:"rotation,omitempty"`
	// strategy limits how many members are replaced at once.
	// +optional
	Strategy *Strategy `json:"strategy,omitempty"`
}

// Autoscaling derives the size of a pool from its load.
// +kubebuilder:validation:XValidation:rule="!has(self.minReplicas) || self.minReplicas <= self.maxReplicas",message="minReplicas must not be greater than maxReplicas",fieldPath=".minReplicas"
// +kubebuilder:validation:XValidation:rule="!has(self.spare) || self.spare < self.maxReplicas",message="spare must be less than maxReplicas",fieldPath=".spare"
type Autoscaling struct {
	// minReplicas is the number of members without load. Defaults to 0.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MinReplicas int32 `json:"minReplicas,omitempty"`
	// maxReplicas is the largest desired number of members. Replacements can add to it, as strategy.maxSurge describes.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	// +required
	MaxReplicas int32 `json:"maxReplicas"`
	// loadPerProxy is the number of leases, sessions and gateway connections that one member should carry. Defaults to
	// template.spec.maxConcurrentLeases, or to 10 without it.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	LoadPerProxy *int32 `json:"loadPerProxy,omitempty"`
	// spare is the number of extra members while there is any load. Defaults to 0.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Spare int32 `json:"spare,omitempty"`
	// scaleDownDelay is how long the load must stay lower before members are removed. Defaults to 10m.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))",message="scaleDownDelay must be between 1s and 24h"
	// +optional
	ScaleDownDelay *Duration `json:"scaleDownDelay,omitempty"`
}

// ProxyTemplate describes the members of a pool.
type ProxyTemplate struct {
	// metadata is added to every member.
	// +optional
	Metadata TemplateMetadata `json:"metadata,omitempty,omitzero"`
	// spec is the spec of every member.
	// +required
	Spec ProxyTemplateSpec `json:"spec"`
}

// TemplateMetadata are the labels and annotations of the members of a pool.
type TemplateMetadata struct {
	// labels are added to every member.
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="keys must have the form [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'"
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('crawl.example.com/pool'))",message="keys that begin with crawl.example.com/pool are set by the operator"
	// +optional
	Labels map[string]AttributeValue `json:"labels,omitempty"`
	// annotations are added to every member. Any change of crawl.example.com/replace replaces all members.
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="keys must have the form [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'"
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('crawl.example.com/pool'))",message="keys that begin with crawl.example.com/pool are set by the operator"
	// +optional
	Annotations map[string]AnnotationValue `json:"annotations,omitempty"`
}

// AnnotationValue is the value of an annotation in a template.
// +kubebuilder:validation:MaxLength=1024
type AnnotationValue string

// ProxyTemplateSpec has the fields of a Managed Proxy's spec. It is a type of its own because its provider can be changed or left to
// the placements.
type ProxyTemplateSpec struct {
	// mode can only be Managed.
	// +kubebuilder:validation:XValidation:rule="self == 'Managed'",message="a pool can only have Managed members"
	// +optional
	Mode Mode `json:"mode,omitempty"`
	// provider is the name of a provider in the operator's providers file. A change replaces the members.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Provider string `json:"provider,omitempty"`
	// placement selects the location, machine type and image. A change replaces the members.
	// +optional
	Placement *Placement `json:"placement,omitempty"`
	// cloudInit is the cloud-init user-data template. A change, also of its Secret, replaces the members.
	// +optional
	CloudInit *CloudInit `json:"cloudInit,omitempty"`
	// port is the port on which the members listen. Defaults to 3128. A change replaces the members.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port *int32 `json:"port,omitempty"`
	// attributes are key-value pairs that crawlers use to select proxies. The operator adds the attribute pool.
	// +kubebuilder:validation:MaxProperties=31
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="keys must have the form [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'"
	// +kubebuilder:validation:XValidation:rule="!('pool' in self)",message="the attribute pool is set by the operator"
	// +optional
	Attributes map[string]AttributeValue `json:"attributes,omitempty"`
	// maxConcurrentLeases is the maximum number of active leases on each member. If unset, there is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	MaxConcurrentLeases *int32 `json:"maxConcurrentLeases,omitempty"`
	// tier orders proxies by cost. A request gets the lowest tier that has a usable exit for its site. Defaults to 0. A change
	// replaces no member.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=9
	// +optional
	Tier int32 `json:"tier,omitempty"`
	// price is what each member costs, for usage and Budgets. A change replaces no member.
	// +optional
	Price *Price `json:"price,omitempty"`
	// replaceUnhealthyAfter is how long a member that has been Ready may stay Unhealthy before the pool replaces it. Defaults to 5m.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1m') && duration(self) <= duration('720h'))",message="replaceUnhealthyAfter must be between 1m and 720h"
	// +optional
	ReplaceUnhealthyAfter *Duration `json:"replaceUnhealthyAfter,omitempty"`
	// auth refers to the credentials that clients must send to the members. Naming another Secret replaces the members.
	// +optional
	Auth *Auth `json:"auth,omitempty"`
	// tls makes the members speak only TLS. A change, also of its Secret, replaces the members.
	// +optional
	TLS *ProxyTLS `json:"tls,omitempty"`
	// healthCheck configures how the members are probed. A change reaches the existing members after a new member has passed it.
	// +nullable
	// +optional
	HealthCheck *HealthCheck `json:"healthCheck,omitempty"`
}

// PoolPlacement is one variant of a pool's template.
type PoolPlacement struct {
	// name identifies the placement in the status and in the label crawl.example.com/pool-placement of its members.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +required
	Name string `json:"name"`
	// weight is the placement's share of the members, relative to the other weights. Defaults to 1. A placement with weight 0 gets
	// new members only while all others are skipped, or for waiting requests that only it matches.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Weight *int32 `json:"weight,omitempty"`
	// provider replaces the template's provider.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Provider string `json:"provider,omitempty"`
	// placement replaces those fields of the template's placement that it sets.
	// +optional
	Placement *Placement `json:"placement,omitempty"`
	// attributes are added to the template's, and replace those with the same key.
	// +kubebuilder:validation:MaxProperties=8
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="keys must have the form [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'"
	// +kubebuilder:validation:XValidation:rule="!('pool' in self)",message="the attribute pool is set by the operator"
	// +optional
	Attributes map[string]AttributeValue `json:"attributes,omitempty"`
}

// Rotation says when a working member is replaced.
type Rotation struct {
	// maxAge is the age at which a member is replaced. Each member's limit is up to 10% lower, so that they do not all expire at once.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1m') && duration(self) <= duration('8760h'))",message="maxAge must be between 1m and 8760h"
	// +optional
	MaxAge *Duration `json:"maxAge,omitempty"`
	// afterBans is the number of banned reports within --cooldown-window at which a member is replaced. Each lease or session counts
	// once. It applies only to members whose exit address is known.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +optional
	AfterBans *int32 `json:"afterBans,omitempty"`
	// maxPerHour limits the members that are created in any hour because of age, bans, cooldowns or failed health checks. Defaults
	// to the desired number of members, and at least 10.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	MaxPerHour *int32 `json:"maxPerHour,omitempty"`
}

// Strategy limits how many members are replaced at once.
// +kubebuilder:validation:XValidation:rule="!has(self.maxSurge) || !(string(self.maxSurge) in ['0', '0%']) || (has(self.maxUnavailable) && !(string(self.maxUnavailable) in ['0', '0%']))",message="maxSurge and maxUnavailable must not both be 0",fieldPath=".maxSurge"
type Strategy struct {
	// maxSurge is how many members may exist beyond the desired number, as a number or a percentage that is rounded up. If it is not set,
	// the limit is 25%, and banned members do not count towards it while requests wait for the site that has banned them.
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? (self >= 0 && self <= 10000) : self.matches('^(100|[1-9]?[0-9])%$')",message="maxSurge must be a number from 0 to 10000 or a percentage from 0% to 100%"
	// +optional
	MaxSurge *intstr.IntOrString `json:"maxSurge,omitempty"`
	// maxUnavailable is how many Ready members may be removed before their replacements are Ready, as a number or a percentage that is
	// rounded down. Defaults to 0.
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:XValidation:rule="type(self) == int ? (self >= 0 && self <= 10000) : self.matches('^(100|[1-9]?[0-9])%$')",message="maxUnavailable must be a number from 0 to 10000 or a percentage from 0% to 100%"
	// +optional
	MaxUnavailable *intstr.IntOrString `json:"maxUnavailable,omitempty"`
}
