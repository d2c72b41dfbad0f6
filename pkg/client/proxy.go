package client

import (
	"net/url"
	"time"
)

// Proxy is a snapshot of one proxy as the server described it. Callers must not modify it.
type Proxy struct {
	// Namespace and Name are those of the Proxy object.
	Namespace, Name string
	// URL is scheme://host:port without credentials; empty while the proxy has no address.
	URL string
	// IP and Port are the host and port of URL. IP may be a DNS name.
	IP   string
	Port int
	// Provider names the configured provider that created the proxy. It is empty for an External proxy.
	Provider string
	// Mode is Managed if the operator created the proxy, and External if the proxy runs elsewhere.
	Mode string
	// Attributes are the key-value pairs that Request.Selector and ListOptions.Selector match against.
	Attributes map[string]string
	// Phase is the status.phase of the Proxy object, such as Ready.
	Phase string
	// Healthy is true if the latest health verdict is good and applies to the proxy's current
	// instance, address and credentials.
	Healthy bool
	// Latency is the duration of the last successful probe, with millisecond precision. It is 0
	// only if the latency is unknown.
	Latency time.Duration
	// ExitAddress is the IP address that targets see; empty when unknown.
	ExitAddress string
	// ObservedCountry is the two-letter code, in lower case, of the country that probes have
	// observed; empty when unknown. A selector matches it unless Attributes has a country.
	ObservedCountry string
	// ActiveLeases counts the leases of all clients on the proxy. MaxConcurrentLeases is the limit,
	// or 0 for no limit.
	ActiveLeases, MaxConcurrentLeases int
	// Cordoned is true if the proxy has been cordoned, so that it gets no new leases.
	Cordoned bool
	// Unavailable says why the proxy accepts no new leases or connections, such as "draining". It
	// is empty if the proxy is available, ignoring its lease limit and cooldowns. OpenConnections
	// counts the gateways' connections to the proxy. Neither field is set in the Proxy of a lease.
	Unavailable     string
	OpenConnections int
	// Auth holds the credentials that the proxy requires. It is set only in the Proxy of a lease,
	// and is nil if the proxy requires no credentials or the API runs without authentication.
	Auth *Credentials
	// Certificate is the pinned PEM certificate that a Managed proxy with TLS must present.
	// Transport checks it. The certificate does not contain the proxy's address. The field is set
	// only in the Proxy of a lease, and is empty for other kinds of proxy.
	Certificate string
	// Rotating is nil unless the proxy is a vendor's endpoint with many exits.
	Rotating *Rotating
	// Exhausted is the health probe's message while the account at the proxy vendor has run out of
	// credit or quota. Otherwise it is empty.
	Exhausted string
	// Failure says why the proxy is Unhealthy, or else why its last probe has failed. Otherwise it
	// is empty. A proxy stays Healthy until several probes have failed.
	Failure string
	// FailureReason is the kind of Failure, as a reason of the Healthy condition, such as Timeout.
	FailureReason string
	// Group is the pool or source that the proxy belongs to, as pool/NAME or source/NAME. It is
	// empty for a standalone proxy and in the Proxy of a lease.
	Group string
	// Tier is the proxy's priority class, from 0 to 9. A request gets a proxy from the lowest tier
	// that has an available proxy.
	Tier int
	// Price is what the proxy costs.
	Price Price
}

// Price holds exact decimal numbers such as "0.006", in the currency that the installation uses. An
// empty string means 0.
type Price struct {
	// PerGB is the price of 1,000,000,000 bytes, and PerHour that of one hour.
	PerGB   string `json:"perGB,omitempty"`
	PerHour string `json:"perHour,omitempty"`
	// PerRequest is the price of one request. A proxy that has one can be used only through the gateway.
	PerRequest string `json:"perRequest,omitempty"`
}

// Rotating describes a proxy vendor's endpoint that sends traffic out through many exit addresses.
type Rotating struct {
	// Choices lists the selector keys that the proxy can satisfy in addition to its attributes,
	// with the allowed values for each key. "*" allows any alphanumeric value.
	Choices map[string][]string `json:"choices,omitempty"`
	// Sessions is false if the vendor chooses another exit for each connection.
	Sessions bool `json:"sessions"`
}

// Credentials are a user name and password for a proxy (HTTP Basic).
type Credentials struct {
	Username string
	// Password is redacted in logs and encodings. See Secret.
	Password Secret
}

// proxyURL returns the URL with the credentials in it; nil when the proxy has no address.
func (p *Proxy) proxyURL() *url.URL {
	u, err := url.Parse(p.URL)
	if err != nil || p.URL == "" {
		return nil
	}
	if p.Auth != nil {
		u.User = url.UserPassword(p.Auth.Username, p.Auth.Password.Reveal())
	}
	return u
}
