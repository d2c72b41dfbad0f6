package client

import (
	"net/url"
	"time"
)

// Proxy is one proxy as the server described it: a snapshot, which nobody may change.
type Proxy struct {
	// Namespace and Name are those of the Proxy object.
	Namespace, Name string
	// URL is scheme://host:port without credentials; empty while the proxy has no address.
	URL string
	// IP and Port are its parts; IP may be a DNS name.
	IP   string
	Port int
	// Provider is the name of the provider entry it comes from; empty for an External proxy.
	Provider string
	// Mode is Managed or External.
	Mode string
	// Attributes are what selectors match.
	Attributes map[string]string
	// Phase is that of the object: Ready, for example.
	Phase string
	// Healthy: the last verdict speaks of exactly this instance, address and credentials, and is good.
	Healthy bool
	// Latency of the last probe that succeeded, to the millisecond and never 0 when known; 0 when unknown.
	Latency time.Duration
	// ExitAddress is the IP address that targets see; empty when unknown.
	ExitAddress string
	// ActiveLeases counts the leases of everybody, MaxConcurrentLeases is their bound; 0 for none.
	ActiveLeases, MaxConcurrentLeases int
	// Cordoned: it is offered to nobody.
	Cordoned bool
	// Unavailable says why the proxy takes no new leases or connections, such as "draining". It is empty if it does, apart from its
	// lease limit and cooldowns. OpenConnections counts the connections of gateways. Neither is set in a lease.
	Unavailable     string
	OpenConnections int
	// Auth is what the proxy asks of its clients. nil when it asks nothing, when the API is open, and outside of leases.
	Auth *Credentials
	// Certificate is the only one that an encrypted Managed proxy may present, in PEM. It does not name the proxy's address. It is
	// empty for other proxies and outside of leases. Transport checks it.
	Certificate string
	// Rotating is nil unless the proxy is a vendor's endpoint with many exits.
	Rotating *Rotating
	// Exhausted is the probe's message while the vendor's account is exhausted, and otherwise empty.
	Exhausted string
	// Group is pool/NAME or source/NAME. It is empty in a lease, and for a proxy that is a group of its own.
	Group string
	// Tier is from 0 to 9. Requests get the lowest tier that has an available proxy.
	Tier int
	// Price is what the proxy costs.
	Price Price
}

// Price has exact decimal numbers such as "0.006", in the currency that the installation uses. An empty one means 0.
type Price struct {
	// PerGB is the price of 1,000,000,000 bytes, and PerHour that of one hour.
	PerGB   string `json:"perGB,omitempty"`
	PerHour string `json:"perHour,omitempty"`
}

// Rotating describes an endpoint with many exits.
type Rotating struct {
	// Choices are the selectors that the proxy satisfies besides its attributes, with the values that it admits for each. "*" admits any
	// value of letters and digits.
	Choices map[string][]string `json:"choices,omitempty"`
	// Sessions is false if the vendor chooses another exit for each connection.
	Sessions bool `json:"sessions"`
}

// Credentials are a user name and password for a proxy (HTTP Basic).
type Credentials struct {
	Username string
	// Password shows itself in no log and no encoding, see Secret.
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
