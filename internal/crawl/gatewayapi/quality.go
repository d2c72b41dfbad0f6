package gatewayapi

// MaxProxyFindings bounds Report.ProxyFindings.
const MaxProxyFindings = 1000

// ProxyFinding is what a gateway's recent traffic has shown about a proxy. A proxy can have several, with different traits.
type ProxyFinding struct {
	// Proxy is namespace/name.
	Proxy string     `json:"proxy"`
	Trait ProxyTrait `json:"trait"`
}

// ProxyTrait is how a proxy differs from a good proxy with a fixed address.
type ProxyTrait string

// The traits.
const (
	// Slow means that pages take about twice as long as through the better proxies of its tier, or longer.
	Slow ProxyTrait = "slow"
	// Flaky means that at least one in twenty of its tries fails, falls silent or is cut, although the site works.
	Flaky ProxyTrait = "flaky"
	// Forging means that it has shown a bad certificate for a host that another proxy has then verified.
	Forging ProxyTrait = "forging"
	// Rotating means that it gives each connection a new address, although it is not declared as rotating.
	Rotating ProxyTrait = "rotating"
)
