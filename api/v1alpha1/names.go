package v1alpha1

// Names of the marks that the operator and its users put on objects.
const (
	// FinalizerInstance keeps a Managed Proxy until its instance is proven absent.
	FinalizerInstance = Group + "/instance"

	// AnnotationSkipCleanup with the value "true" releases a Proxy without touching the backend.
	AnnotationSkipCleanup = Group + "/skip-cleanup"
	// AnnotationReplace asks for a new instance, once per new non-empty value; that a creation failed does not hold it back.
	AnnotationReplace = Group + "/replace"
	// AnnotationTolerateOutage with the value "true" keeps an Unhealthy Proxy from holding up deployments if it has worked or is cordoned.
	// The Proxy then has none of the conditions Ready, Reconciling and Stalled.
	AnnotationTolerateOutage = Group + "/tolerate-outage"

	// LabelCloudInit with the value "true" lets the operator read a Secret as a cloud-init template.
	LabelCloudInit = Group + "/cloud-init"
	// LabelProxyAuth with the value "true" lets the operator read a Secret as proxy credentials.
	LabelProxyAuth = Group + "/proxy-auth"
	// LabelSource names the imported list that a Proxy or Secret comes from.
	LabelSource = Group + "/source"
	// LabelVendor names the vendor for which epx create vendor has made a Proxy or Secret.
	LabelVendor = Group + "/vendor"
	// LabelValueTrue is the only value with which the labels above count.
	LabelValueTrue = "true"
)

// Condition types of a Proxy.
const (
	// ConditionProvisioned says whether the instance exists as the spec wants it.
	ConditionProvisioned = "Provisioned"
	// ConditionHealthy says whether probes pass through the proxy.
	ConditionHealthy = "Healthy"
	// ConditionReady is True when both of the others are. Programs wait on it.
	ConditionReady = "Ready"
)

// Condition types of Proxies, ProxyPools, Sites and Budgets that follow the conventions of kstatus. Each is present only while it is
// True, and repeats the reason and message of another condition.
const (
	// ConditionReconciling says that the object has not reached its spec yet.
	ConditionReconciling = "Reconciling"
	// ConditionStalled says that the object is unlikely to reach its spec without a person. The operator keeps trying.
	ConditionStalled = "Stalled"
)

// Reasons of the Provisioned condition.
const (
	ReasonCreated          = "Created"
	ReasonExternalEndpoint = "ExternalEndpoint"
	ReasonUpdateBlocked    = "UpdateBlocked"

	ReasonProvisioning          = "Provisioning"
	ReasonDraining              = "Draining"
	ReasonReplacing             = "Replacing"
	ReasonDeleting              = "Deleting"
	ReasonQuotaExceeded         = "QuotaExceeded"
	ReasonPermanentError        = "PermanentError"
	ReasonConflict              = "Conflict"
	ReasonScopeMismatch         = "ScopeMismatch"
	ReasonCloudInitError        = "CloudInitError"
	ReasonAuthError             = "AuthError"
	ReasonOpenProxyRefused      = "OpenProxyRefused"
	ReasonProviderNotConfigured = "ProviderNotConfigured"
	ReasonProviderUnavailable   = "ProviderUnavailable"

	ReasonUnobserved = "Unobserved"
)

// ReasonWriteRejected says that the API server has rejected a write of the operator. It is the reason of an Event about an object of any
// kind, and of the conditions of a Proxy or ProxyPool whose finalizer cannot be written.
const ReasonWriteRejected = "WriteRejected"

// Reasons of the Healthy condition.
const (
	ReasonProbeSucceeded = "ProbeSucceeded"
	// ReasonTrafficSucceeded keeps the condition True while probes fail, because real traffic shows that the probe URL is at fault.
	ReasonTrafficSucceeded = "TrafficSucceeded"

	ReasonDialFailed       = "DialFailed"
	ReasonProxyAuthFailed  = "ProxyAuthFailed"
	ReasonProxyRefused     = "ProxyRefused"
	ReasonTLSFailed        = "TLSFailed"
	ReasonTimeout          = "Timeout"
	ReasonUnexpectedStatus = "UnexpectedStatus"
	ReasonBadResponse      = "BadResponse"

	ReasonNotProbed            = "NotProbed"
	ReasonSharedCauseSuspected = "SharedCauseSuspected"
	// ReasonProbesPaused says that a proxy that is not Healthy cannot become so, because a spent Budget has stopped its probes.
	ReasonProbesPaused = "ProbesPaused"
)

// ReasonReady is the reason of the Ready condition when it is True; otherwise it carries the reason of the first of
// Provisioned and Healthy that is not.
const ReasonReady = "Ready"
