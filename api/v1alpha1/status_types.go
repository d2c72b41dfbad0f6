package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Phase sums a Proxy up for people. Programs wait on the Ready condition.
type Phase string

// The phases. Pending: no attempt yet. Provisioning: an attempt is on its way or not yet probed.
const (
	PhasePending      Phase = "Pending"
	PhaseProvisioning Phase = "Provisioning"
	PhaseReady        Phase = "Ready"
	PhaseUnhealthy    Phase = "Unhealthy"
	PhaseFailed       Phase = "Failed"
	PhaseDeleting     Phase = "Deleting"
)

// ProxyStatus is the state that the operator last observed.
//
// Go reads less than `format: date-time` admits: no lower-case letters, no odd mark before the fraction, and exactly six
// digits of it in a MicroTime. One stored object that Go cannot read keeps every informer from syncing, so the times
// here have patterns as well. The rule on conditions does the same for a type that is not ours: it is true of
// every time, but to evaluate it the API server has to read the time as Go does.
type ProxyStatus struct {
	// phase is a human-readable summary of the conditions. Programs should use the Ready condition.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Phase Phase `json:"phase,omitempty"`
	// observedGeneration is the generation of the spec that this status describes.
	// +kubebuilder:validation:Minimum=0
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// providerID is the full ID of the instance at the backend. The operator writes it before it creates the instance.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	ProviderID string `json:"providerID,omitempty"`
	// instance describes the current attempt to create an instance under providerID.
	// +optional
	Instance *InstanceRecord `json:"instance,omitempty"`
	// ip is the address that clients connect to. For an External proxy it can be a host name.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	IP string `json:"ip,omitempty"`
	// port is the port that clients connect to.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`
	// scheme is the protocol that clients use at ip and port. It is empty for http.
	// +kubebuilder:validation:MaxLength=16
	// +optional
	Scheme string `json:"scheme,omitempty"`
	// exitAddress is the source address that target sites see, if the provider reports it or spec.healthCheck.observeExit
	// is set.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	ExitAddress string `json:"exitAddress,omitempty"`
	// exitObserved is true if exitAddress comes from probes and not from the provider. If exitAddress is empty at the same time,
	// the exit keeps changing.
	// +optional
	ExitObserved bool `json:"exitObserved,omitempty"`
	// observedCountry is the two-letter code, in lower case, of the country that the probe's page names if spec.healthCheck.observeExit
	// is set. It is empty while the country or the exit keeps changing.
	// +kubebuilder:validation:MaxLength=2
	// +optional
	ObservedCountry string `json:"observedCountry,omitempty"`
	// latencyMillis is the duration of the last reported probe in milliseconds.
	// +kubebuilder:validation:Minimum=0
	// +optional
	LatencyMillis *int64 `json:"latencyMillis,omitempty"`
	// lastHealthCheckTime is the time of the last probe that changed this status. Later probes with the same result do not
	// update it.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$`
	// +optional
	LastHealthCheckTime *metav1.Time `json:"lastHealthCheckTime,omitempty"`
	// credentialRevision is an opaque ID of the credentials that the Healthy condition applies to. It changes when a probe
	// first succeeds with rotated credentials.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	CredentialRevision string `json:"credentialRevision,omitempty"`
	// credentialAlias records that the credentials Secret was replaced by one with the same content, which is not a rotation.
	// +optional
	CredentialAlias *CredentialAlias `json:"credentialAlias,omitempty"`
	// firstReadyTime is when the Proxy first became Ready. It is set only on members of a ProxyPool.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	// +optional
	FirstReadyTime *metav1.MicroTime `json:"firstReadyTime,omitempty"`
	// drainingSince is when the instance stopped accepting new leases in order to be replaced.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	// +optional
	DrainingSince *metav1.MicroTime `json:"drainingSince,omitempty"`
	// replacingSince is when the replacement of a running instance began. While it is set, the Proxy occupies one of the
	// --max-replacing rollout slots of its provider and namespace. It is cleared when the new instance is healthy.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	// +optional
	ReplacingSince *metav1.MicroTime `json:"replacingSince,omitempty"`
	// recoveringSince is when the replacement of a dead instance began. While it is set, the Proxy occupies one of the
	// --max-replacing recovery slots of its provider and namespace. It is cleared when the new instance runs or the replacement fails.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	// +optional
	RecoveringSince *metav1.MicroTime `json:"recoveringSince,omitempty"`
	// latch records a failed creation. It delays the next attempt until nextRetryTime, or until the spec or the
	// configuration changes.
	// +optional
	Latch *Latch `json:"latch,omitempty"`
	// replaced is the last value of the crawl.example.com/replace annotation that the operator acted on.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Replaced string `json:"replaced,omitempty"`
	// recreations counts consecutive instances that failed soon after creation. It determines the backoff before the next
	// one.
	// +optional
	Recreations *Recreations `json:"recreations,omitempty"`
	// previousProbeFailure is why the previous instance failed its probes. It is removed when the next one has a health check result.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	PreviousProbeFailure string `json:"previousProbeFailure,omitempty"`
	// conditions are Provisioned, Healthy and Ready. Reconciling and Stalled are present only while they are True.
	// +kubebuilder:validation:XValidation:rule="self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))",message="lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z"
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// CredentialAlias says that two credential revisions stand for the same user name and password.
type CredentialAlias struct {
	// revision is the revision of the current Secret.
	// +kubebuilder:validation:MaxLength=64
	Revision string `json:"revision"`
	// sameAs is the revision of the earlier Secret, which the operator keeps using.
	// +kubebuilder:validation:MaxLength=64
	SameAs string `json:"sameAs"`
}

// InstanceRecord is the intent written before each creation.
type InstanceRecord struct {
	// attempt is the sequence number of the instance. It increases only after the previous instance is confirmed to be
	// gone.
	// +kubebuilder:validation:Minimum=1
	Attempt int64 `json:"attempt"`
	// requestedAt is when the operator requested the instance. It starts the time window in which the create call may be
	// sent and the instance may still appear.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	RequestedAt metav1.MicroTime `json:"requestedAt"`
	// ran is true once the instance has been seen running. If it fails after that, its replacement counts against
	// --max-replacing.
	// +optional
	Ran bool `json:"ran,omitempty"`
	// certificate is the PEM certificate that the instance was given through spec.tls.
	// +kubebuilder:validation:MaxLength=16384
	// +optional
	Certificate string `json:"certificate,omitempty"`
	// observedBy is the ID of the installation that requested the instance, or that last looked it up at
	// the backend. It is set only on members of a ProxyPool.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	ObservedBy string `json:"observedBy,omitempty"`
	// otherInstallation is the installation ID in the instance's ownership labels, if the instance has this
	// Proxy's UID but does not belong to observedBy. It is set only on members of a ProxyPool.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	OtherInstallation string `json:"otherInstallation,omitempty"`
}

// Latch holds back further attempts after a failure until something changes or its time comes.
type Latch struct {
	// reason is the reason of the Provisioned condition at the time of the failure.
	// +kubebuilder:validation:MaxLength=64
	Reason string `json:"reason"`
	// specMark is the hash of the spec that failed.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	SpecMark string `json:"specMark,omitempty"`
	// revision identifies the provider configuration and the credentials that the failed attempt used.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Revision string `json:"revision,omitempty"`
	// attempts is the number of consecutive failures.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Attempts int32 `json:"attempts,omitempty"`
	// nextRetryTime is when the operator retries if nothing changes.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	// +optional
	NextRetryTime *metav1.MicroTime `json:"nextRetryTime,omitempty"`
}

// Recreations counts instances in a row that died young.
type Recreations struct {
	// count is the number of consecutive instances that failed soon after creation.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Count int32 `json:"count"`
	// lastTime is when the operator detected the most recent failure.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=date-time
	// +kubebuilder:validation:Pattern=`^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$`
	LastTime metav1.MicroTime `json:"lastTime"`
}
