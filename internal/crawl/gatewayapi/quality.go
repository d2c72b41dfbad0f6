package gatewayapi

// MaxProxyFindings bounds Report.ProxyFindings.
const MaxProxyFindings = 1000

// ProxyFinding is what a gateway's recent traffic has shown about a proxy. A proxy can have
// several, with different traits.
type ProxyFinding struct {
	// Proxy is namespace/name.
	Proxy string     `json:"proxy"`
	Trait ProxyTrait `json:"trait"`
	// Tries counts the recent tries of a Flaky proxy, and Failures those that have failed.
	Tries    int `json:"tries,omitzero"`
	Failures int `json:"failures,omitzero"`
	// LastError names the last of those failures in the gateway's own words, such as "status 502". It
	// quotes nothing, because a proxy's response can hold a password or another principal's URL.
	LastError string `json:"lastError,omitzero"`
}

// ProxyTrait is how a proxy differs from a good proxy with a fixed address.
type ProxyTrait string

// These are the traits that a gateway can find in a proxy.
const (
	// Slow means that pages take about twice as long as through the better proxies of its tier, or
	// longer.
	Slow ProxyTrait = "slow"
	// Flaky means that at least one in twenty tries through the proxy fails, stalls or is cut off,
	// although the site works.
	Flaky ProxyTrait = "flaky"
	// Forging means that the proxy has shown a bad certificate for a host whose certificate was
	// then verified through another proxy.
	Forging ProxyTrait = "forging"
	// Rotating means that the proxy gives each connection a new address, although it is not
	// declared as rotating.
	Rotating ProxyTrait = "rotating"
)
