package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Mode says whether the operator manages the proxy or only probes and leases it.
// +kubebuilder:validation:Enum=Managed;External
type Mode string

const (
	// ModeManaged proxies are created, watched and deleted by the operator through a provider.
	ModeManaged Mode = "Managed"
	// ModeExternal proxies exist elsewhere; the operator only probes and leases them.
	ModeExternal Mode = "External"
)

// Proxy is one egress proxy that crawlers can lease.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=epx,categories=egress
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Provider",type=string,JSONPath=`.spec.provider`
// +kubebuilder:printcolumn:name="IP",type=string,JSONPath=`.status.ip`
// +kubebuilder:printcolumn:name="Latency",type=integer,JSONPath=`.status.latencyMillis`,description="milliseconds of the last reported probe"
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Mode",type=string,JSONPath=`.spec.mode`,priority=1
// +kubebuilder:printcolumn:name="Zone",type=string,JSONPath=`.spec.placement.zone`,priority=1
// +kubebuilder:printcolumn:name="Provider ID",type=string,JSONPath=`.status.providerID`,priority=1
// +kubebuilder:selectablefield:JSONPath=`.spec.provider`
// +kubebuilder:selectablefield:JSONPath=`.spec.mode`
type Proxy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// spec is the desired state of the proxy.
	// +required
	Spec ProxySpec `json:"spec"`
	// status is the state that the operator last observed.
	// +kubebuilder:default={observedGeneration: 0}
	// +optional
	Status ProxyStatus `json:"status,omitempty"`
}

// ProxyList is a list of Proxies.
// +kubebuilder:object:root=true
type ProxyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Proxy `json:"items"`
}

// ProxySpec is the desired state of a Proxy.
//
// The rules here speak of several fields at once; what concerns one field alone sits at that field, so that a stored
// object which breaks a newer rule can still be changed elsewhere. No rule may fail to evaluate on any value: the API
// server forgives a broken rule on an untouched subtree, but never one that ended in an error, so a stored object would
// then be stuck (ratcheting: https://github.com/kubernetes/enhancements/issues/4008).
//
// Nothing here says that provider cannot be added or removed: mode decides whether it is there, and mode is immutable.
//
// +kubebuilder:validation:XValidation:rule="self.mode != 'Managed' || has(self.provider)",message="provider is required when mode is Managed",reason=FieldValueRequired,fieldPath=".provider"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || has(self.endpoint)",message="endpoint is required when mode is External",reason=FieldValueRequired,fieldPath=".endpoint"
// +kubebuilder:validation:XValidation:rule="self.mode != 'Managed' || !has(self.endpoint)",message="endpoint is forbidden when mode is Managed",reason=FieldValueForbidden,fieldPath=".endpoint"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.provider)",message="provider is forbidden when mode is External",reason=FieldValueForbidden,fieldPath=".provider"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.placement)",message="placement is forbidden when mode is External",reason=FieldValueForbidden,fieldPath=".placement"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.cloudInit)",message="cloudInit is forbidden when mode is External",reason=FieldValueForbidden,fieldPath=".cloudInit"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.port)",message="port is forbidden when mode is External: it is part of endpoint",reason=FieldValueForbidden,fieldPath=".port"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.replaceUnhealthyAfter)",message="replaceUnhealthyAfter is forbidden when mode is External",reason=FieldValueForbidden,fieldPath=".replaceUnhealthyAfter"
// +kubebuilder:validation:XValidation:rule="self.mode != 'External' || !has(self.tls)",message="tls is forbidden when mode is External: use endpoint.scheme and endpoint.tls",reason=FieldValueForbidden,fieldPath=".tls"
// +kubebuilder:validation:XValidation:rule="self.mode != 'Managed' || !has(self.rotating)",message="rotating is forbidden when mode is Managed",reason=FieldValueForbidden,fieldPath=".rotating"
// +kubebuilder:validation:XValidation:rule="!has(self.rotating) || !(has(self.rotating.username) || has(self.rotating.password)) || has(self.auth)",message="auth is required when rotating has a username or password template",reason=FieldValueRequired,fieldPath=".auth"
// +kubebuilder:validation:XValidation:rule="!has(self.rotating) || !has(self.rotating.choices) || !has(self.attributes) || self.rotating.choices.all(k, !(k in self.attributes))",message="a key of choices must not also be an attribute",messageExpression="'the key %s of choices must not also be an attribute'.format([self.rotating.choices.filter(k, k in self.attributes)[0]])",fieldPath=".rotating.choices"
// +kubebuilder:validation:XValidation:rule="!has(self.rotating) || !has(self.healthCheck) || !has(self.healthCheck.observeExit) || !self.healthCheck.observeExit",message="observeExit is forbidden with rotating, because the endpoint has many exits",reason=FieldValueForbidden,fieldPath=".healthCheck.observeExit"
type ProxySpec struct {
	// mode is Managed if the operator creates the proxy, or External if it already exists elsewhere. It cannot be changed.
	// +kubebuilder:default=Managed
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="mode is immutable"
	// +optional
	Mode Mode `json:"mode,omitempty"`

	// provider is the name of a provider in the operator's providers file. It cannot be changed.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="provider is immutable"
	// +optional
	Provider string `json:"provider,omitempty"`

	// placement selects the location, machine type and image of the instance. Each provider supports different fields.
	// +optional
	Placement *Placement `json:"placement,omitempty"`

	// cloudInit is the cloud-init user-data template for the instance.
	// +optional
	CloudInit *CloudInit `json:"cloudInit,omitempty"`

	// port is the port on which a Managed proxy listens. Defaults to 3128.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port *int32 `json:"port,omitempty"`

	// endpoint is the address of an External proxy.
	// +optional
	Endpoint *Endpoint `json:"endpoint,omitempty"`

	// attributes are key-value pairs that crawlers use to select proxies. They follow the syntax of Kubernetes labels.
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !format.qualifiedName().validate(k).hasValue())",message="attribute keys must be valid label keys: [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'",messageExpression=`"attribute keys must be valid label keys: [prefix/]name, the name at most 63 letters, digits, '-', '_' and '.'; wrong: '" + self.filter(k, format.qualifiedName().validate(k).hasValue())[0] + "'"`
	// +optional
	Attributes map[string]AttributeValue `json:"attributes,omitempty"`

	// maxConcurrentLeases is the maximum number of active leases on the proxy. If unset, there is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	MaxConcurrentLeases *int32 `json:"maxConcurrentLeases,omitempty"`

	// tier orders proxies by cost. A request gets the lowest tier that has a usable exit for its site. Defaults to 0.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=9
	// +optional
	Tier int32 `json:"tier,omitempty"`

	// price is what the proxy costs, for usage and Budgets.
	// +optional
	Price *Price `json:"price,omitempty"`

	// cordoned stops new leases on the proxy. The proxy keeps running and is still probed.
	// +optional
	Cordoned bool `json:"cordoned,omitempty"`

	// replaceUnhealthyAfter is how long the instance may stay Unhealthy before the operator replaces it. If unset, an
	// Unhealthy instance is not replaced.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1m') && duration(self) <= duration('720h'))",message="replaceUnhealthyAfter must be between 1m and 720h"
	// +optional
	ReplaceUnhealthyAfter *Duration `json:"replaceUnhealthyAfter,omitempty"`

	// auth refers to the credentials that clients must send to the proxy.
	// +optional
	Auth *Auth `json:"auth,omitempty"`

	// tls makes a Managed proxy speak only TLS. A change, also of its Secret, replaces the instance.
	// +optional
	TLS *ProxyTLS `json:"tls,omitempty"`

	// rotating declares that the endpoint of an External proxy has many exits, as those of residential and mobile vendors do.
	// +optional
	Rotating *Rotating `json:"rotating,omitempty"`

	// healthCheck configures how the proxy is probed. If it is absent, null or empty, the defaults apply.
	// +nullable
	// +optional
	HealthCheck *HealthCheck `json:"healthCheck,omitempty"`
}

// AttributeValue follows the syntax of a Kubernetes label value.
// +kubebuilder:validation:MaxLength=63
// +kubebuilder:validation:Pattern=`^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$`
type AttributeValue string

// Placement says where and on what an instance runs.
type Placement struct {
	// region is the name of a region, as the provider defines it.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`
	// +optional
	Region string `json:"region,omitempty"`
	// zone is the name of a zone or host, as the provider defines it.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`
	// +optional
	Zone string `json:"zone,omitempty"`
	// machineType is the name of a machine type, as the provider defines it.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$`
	// +optional
	MachineType string `json:"machineType,omitempty"`
	// image is the name or address of an image, as the provider defines it.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.:/@]+$`
	// +optional
	Image string `json:"image,omitempty"`
}

// CloudInit is a user-data template: given inline or in a Secret.
// +kubebuilder:validation:XValidation:rule="has(self.inline) != has(self.secretRef)",message="exactly one of inline and secretRef must be set"
type CloudInit struct {
	// inline is the text of the template.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=262144
	// +optional
	Inline string `json:"inline,omitempty"`
	// secretRef refers to a Secret in the namespace of the Proxy that contains the template. The Secret must have the
	// label crawl.example.com/cloud-init: "true".
	// +optional
	SecretRef *SecretKeyRef `json:"secretRef,omitempty"`
}

// SecretKeyRef names one key of a Secret in the namespace of the object that holds the reference.
type SecretKeyRef struct {
	// name is the name of the Secret.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +required
	Name string `json:"name"`
	// key is the key in the Secret. Defaults to user-data.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[.]?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$`
	// +optional
	Key string `json:"key,omitempty"`
}

// Endpoint is the address of an External proxy.
// +kubebuilder:validation:XValidation:rule="!has(self.tls) || (has(self.scheme) && self.scheme == 'https')",message="tls requires the scheme https",fieldPath=".tls"
type Endpoint struct {
	// host is an IPv4 address, an IPv6 address without brackets or zone and not IPv4-mapped, or a DNS name in lower case
	// without a trailing dot.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="isIP(self) || (!format.dns1123Subdomain().validate(self).hasValue() && self.split('.').all(l, size(l) <= 63) && !self.matches('(^|[.])([0-9]+|0x[0-9a-f]*)$'))",message="host must be an IPv4 address, an IPv6 address (no brackets, no zone, not IPv4-mapped), or a DNS name of lower-case ASCII letters, digits, hyphens and dots, without a trailing dot, whose last label is not a number; the scheme, port and credentials have fields of their own"
	// +required
	Host string `json:"host"`
	// port is the port of the proxy.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +required
	Port int32 `json:"port"`
	// scheme is the protocol that clients use to connect to the proxy: http, https (HTTP over TLS to the proxy) or socks5
	// (the proxy resolves host names). A proxy that carries https:// URLs through CONNECT still has the scheme http.
	// +kubebuilder:validation:Enum=http;https;socks5
	// +kubebuilder:default=http
	// +optional
	Scheme string `json:"scheme,omitempty"`
	// tls adjusts how the certificate of an https proxy is verified.
	// +optional
	TLS *EndpointTLS `json:"tls,omitempty"`
	// siteCA has the PEM certificates of a vendor that signs for the sites behind it. Probes and inspection trust them through this
	// proxy alone. Without the operator's --inspect-allow-tenant-trust it has no effect, and the condition Applied is False.
	// +kubebuilder:validation:MaxLength=65536
	// +kubebuilder:validation:XValidation:rule="self.contains('-----BEGIN CERTIFICATE-----') && !self.contains('PRIVATE KEY-----')",message="siteCA must have PEM certificates, not encoded again as base64, and no private key"
	// +optional
	SiteCA string `json:"siteCA,omitempty"`
}

// EndpointTLS adjusts how the certificate of a proxy is verified.
// +kubebuilder:validation:XValidation:rule="!has(self.caBundle) || (self.caBundle.matches('^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$') && self.caBundle.size() / 4 * 3 - (self.caBundle.endsWith('==') ? 2 : (self.caBundle.endsWith('=') ? 1 : 0)) <= 65536)",message="caBundle must be base64 on one line of at most 65536 bytes",fieldPath=".caBundle"
type EndpointTLS struct {
	// caBundle contains PEM certificates to trust in addition to the system roots. It may be at most 64 KiB before base64
	// encoding.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=""
	// +kubebuilder:validation:MaxLength=87384
	// +optional
	CABundle []byte `json:"caBundle,omitempty"`
	// serverName is the name that the certificate must have. Defaults to host.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="serverName must have only lower-case ASCII letters, digits, hyphens and dots, and must not start or end with a dot or a hyphen"
	// +optional
	ServerName string `json:"serverName,omitempty"`
}

// Auth names the credentials that a proxy asks of its clients.
type Auth struct {
	// secretRef refers to a Secret of type kubernetes.io/basic-auth in the namespace of the Proxy. The Secret must have
	// the label crawl.example.com/proxy-auth: "true".
	// +required
	SecretRef SecretRef `json:"secretRef"`
}

// ProxyTLS names the certificate of a Managed proxy. Probes and gateways accept no other, and ignore its names and dates.
type ProxyTLS struct {
	// secretRef refers to a Secret of type kubernetes.io/tls in the namespace of the Proxy. The Secret must have the label
	// crawl.example.com/proxy-auth: "true".
	// +required
	SecretRef SecretRef `json:"secretRef"`
}

// SecretRef names a Secret in the namespace of the object that holds the reference.
type SecretRef struct {
	// name is the name of the Secret.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +required
	Name string `json:"name"`
}

// HealthCheck says how a proxy is probed.
// +kubebuilder:validation:XValidation:rule="!has(self.timeout) || !self.timeout.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || duration(self.timeout) > duration('24h') || (has(self.interval) && (!self.interval.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || duration(self.interval) < duration('1s'))) || duration(self.timeout) <= duration(has(self.interval) ? self.interval : '30s')",message="timeout must not be longer than interval",messageExpression="'timeout ' + self.timeout + ' must not be longer than ' + (has(self.interval) ? 'interval ' + self.interval : '30s unless interval is set')",fieldPath=".timeout"
// +kubebuilder:validation:XValidation:rule="!has(self.observeExit) || !self.observeExit || has(self.url)",message="observeExit needs a url that returns the caller's address",fieldPath=".observeExit"
type HealthCheck struct {
	// url is the URL that probes fetch through the proxy. Defaults to https://www.gstatic.com/generate_204.
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:XValidation:rule="isURL(self) && self.matches('^(?i:https?)://[]A-Za-z0-9._~:[-]+([/?][!-\"$-~]*)?$') && url(self).getHostname() != '' && (url(self).getPort() == '' || (url(self).getPort().size() <= 5 && int(url(self).getPort()) >= 1 && int(url(self).getPort()) <= 65535))",message="url must be an absolute http or https URL in ASCII with a host and, if any, a port from 1 to 65535, without user and without fragment"
	// +optional
	URL string `json:"url,omitempty"`
	// expectedStatus is the HTTP status that counts as healthy. Defaults to 204 for the default URL, and to any 2xx for
	// other URLs.
	// +kubebuilder:validation:Minimum=200
	// +kubebuilder:validation:Maximum=599
	// +optional
	ExpectedStatus *int32 `json:"expectedStatus,omitempty"`
	// interval is the time between probes. Defaults to 30s, or to 5m for a rotating Proxy or a working list entry with a price per GB and no observeExit.
	// Without this field, an imported list is probed every 30m while it is not used, and a proxy with a price per request once a day while it works.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))",message="interval must be between 1s and 24h"
	// +optional
	Interval *Duration `json:"interval,omitempty"`
	// timeout is the time limit for one whole probe. Defaults to 10s (90s with a price per request), or to interval if that is shorter.
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))",message="timeout must be between 1s and 24h"
	// +optional
	Timeout *Duration `json:"timeout,omitempty"`
	// successThreshold is the number of consecutive successful probes that make the proxy Healthy. Defaults to 1.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +optional
	SuccessThreshold *int32 `json:"successThreshold,omitempty"`
	// failureThreshold is the number of consecutive failed probes that make the proxy Unhealthy. Defaults to 3.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	// +optional
	FailureThreshold *int32 `json:"failureThreshold,omitempty"`
	// observeExit says that url returns the caller's address: as plain text, in a JSON field such as ip, or as a line
	// ip=ADDRESS. That address becomes status.exitAddress if the provider reports none. A country on that page becomes
	// status.observedCountry, which a client's selector matches unless the Proxy has the attribute country.
	// +optional
	ObserveExit bool `json:"observeExit,omitempty"`
	// tls adjusts how the certificate of an https url is verified.
	// +nullable
	// +optional
	TLS *HealthCheckTLS `json:"tls,omitempty"`
}

// HealthCheckTLS adjusts how the certificate of the probe target is verified.
//
// The rule on caBundle sits here so that its message does not repeat the bundle, and works on the text: with
// `format: byte` a stored value that is not base64 would end every evaluation in an error.
//
// +kubebuilder:validation:XValidation:rule="!has(self.caBundle) || (self.caBundle.matches('^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$') && self.caBundle.size() / 4 * 3 - (self.caBundle.endsWith('==') ? 2 : (self.caBundle.endsWith('=') ? 1 : 0)) <= 65536)",message="caBundle must be base64 on one line of at most 65536 bytes",fieldPath=".caBundle"
type HealthCheckTLS struct {
	// caBundle contains PEM certificates to trust in addition to the system roots. It may be at most 64 KiB before base64
	// encoding.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Format=""
	// +kubebuilder:validation:MaxLength=87384
	// +optional
	CABundle []byte `json:"caBundle,omitempty"`
	// insecureSkipVerify disables certificate verification for probes.
	// +optional
	InsecureSkipVerify bool `json:"insecureSkipVerify,omitempty"`
}
