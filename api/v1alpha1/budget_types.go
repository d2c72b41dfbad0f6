package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// KindBudget is the kind of a Budget.
const KindBudget = "Budget"

// Conditions of a Budget.
const (
	// BudgetConditionExhausted is True while the Budget is spent.
	BudgetConditionExhausted = "Exhausted"
	// BudgetConditionEffective is False if the Budget cannot limit all that it is meant to.
	BudgetConditionEffective = "Effective"
	// BudgetConditionDurable is False if a restart of the operator would refill the Budget.
	BudgetConditionDurable = "Durable"
)

// Reasons of the Exhausted condition of a Budget. BudgetReasonNearlySpent applies from 80% on, and BudgetReasonReserved while all that
// is left is withheld for a gateway that has stopped reporting.
const (
	BudgetReasonAvailable   = "Available"
	BudgetReasonNearlySpent = "NearlySpent"
	BudgetReasonReserved    = "Reserved"
	BudgetReasonSpent       = "Spent"
)

// Reasons of the Effective condition of a Budget.
const (
	BudgetReasonInUse     = "InUse"
	BudgetReasonNoProxies = "NoProxies"
	BudgetReasonNoPrice   = "NoPrice"
)

// Reasons of the Durable condition of a Budget. It is True with BudgetReasonNoLeaseStore too, because the status then keeps the spending.
const (
	BudgetReasonStored           = "Stored"
	BudgetReasonNoLeaseStore     = "NoLeaseStore"
	BudgetReasonStoreUnavailable = "StoreUnavailable"
)

// Budget limits the traffic through some proxies of its namespace in each day or month. Once it is spent, gateways close the connections
// that it covers and open no new ones. Direct leases cannot be metered, so they never get a proxy that a Budget covers.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:categories=egress
// +kubebuilder:printcolumn:name="Period",type=string,JSONPath=`.spec.period`
// +kubebuilder:printcolumn:name="Max-Cost",type=string,JSONPath=`.spec.maxCost`
// +kubebuilder:printcolumn:name="Cost",type=string,JSONPath=`.status.spentCost`
// +kubebuilder:printcolumn:name="Max-Bytes",type=string,JSONPath=`.spec.maxBytes`
// +kubebuilder:printcolumn:name="Bytes",type=integer,JSONPath=`.status.spentBytes`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Exhausted")].reason`
// +kubebuilder:printcolumn:name="Effect",type=string,JSONPath=`.status.conditions[?(@.type=="Effective")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Budget struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec says which traffic is limited, and to how much.
	// +required
	Spec BudgetSpec `json:"spec"`
	// status says how much has been spent.
	// +kubebuilder:default={observedGeneration: 0}
	// +optional
	Status BudgetStatus `json:"status,omitempty,omitzero"`
}

// BudgetList is a list of Budgets.
// +kubebuilder:object:root=true
type BudgetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Budget `json:"items"`
}

// BudgetSpec says which traffic is limited, and to how much. A change keeps what has been spent.
// +kubebuilder:validation:XValidation:rule="has(self.maxCost) != has(self.maxBytes)",message="exactly one of maxCost and maxBytes must be set"
type BudgetSpec struct {
	// selector holds attributes that a proxy must all have, such as source: acme. If it is empty, the Budget covers every proxy of the
	// namespace.
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="keys must have the form [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'"
	// +optional
	Selector map[string]AttributeValue `json:"selector,omitempty"`
	// principals limits the Budget to the traffic of these principals together. If it is empty, all traffic counts, and so do probes.
	// The names are not compared with the token file.
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +optional
	Principals []string `json:"principals,omitempty"`
	// period is Day or Month. The Budget refills at the beginning of each, in UTC.
	// +required
	Period BudgetPeriod `json:"period"`
	// maxCost limits the cost of the traffic, by each proxy's price.perGB and price.perRequest. Hourly prices do not count, because they go
	// on without traffic.
	// +optional
	MaxCost Amount `json:"maxCost,omitempty"`
	// maxBytes limits the bytes to and from the proxies, such as 50G or 512Mi.
	// +optional
	MaxBytes Size `json:"maxBytes,omitempty"`
}

// BudgetPeriod is the time after which a Budget refills.
// +kubebuilder:validation:Enum=Day;Month
type BudgetPeriod string

// The periods.
const (
	BudgetPeriodDay   BudgetPeriod = "Day"
	BudgetPeriodMonth BudgetPeriod = "Month"
)

// Size is a number of bytes with a decimal or binary suffix, such as 50G or 512Mi.
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,18}|[0-9]{1,6}([.][0-9]{1,3})?(k|M|G|T|Ki|Mi|Gi|Ti))$')",message="must be a size such as 50G, 1.5T or 512Mi, with one of the suffixes k, M, G, T, Ki, Mi, Gi and Ti, or a number of bytes in quotes"
type Size string

// BudgetStatus says how much of a Budget has been spent in the current period.
type BudgetStatus struct {
	// observedGeneration is the generation that the status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// spentCost is the cost of the traffic, as a decimal number.
	// +optional
	SpentCost string `json:"spentCost,omitempty"`
	// spentBytes counts the bytes to and from the proxies.
	// +optional
	SpentBytes int64 `json:"spentBytes"`
	// periodStart is when the current period began.
	// +optional
	PeriodStart *metav1.Time `json:"periodStart,omitempty"`
	// conditions are Exhausted, Effective and Durable. Reconciling and Stalled are present only while they are True.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}
