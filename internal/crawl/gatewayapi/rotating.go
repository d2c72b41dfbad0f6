package gatewayapi

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"

// VendorExit is the exit of a session on a rotating proxy.
type VendorExit struct {
	rotating.Exit
	// Left is the time until the exit's ID is too old to be used.
	Left Millis `json:"left"`
}

// SpentExit says that an exit of a rotating proxy must not be used again.
type SpentExit struct {
	// Name is the name of the exit that must not be used again. An empty Name stands for all exits of
	// Proxy that Principal uses for Target without a session. An empty Target means every target.
	Name      string `json:"name,omitzero"`
	Proxy     string `json:"proxy,omitzero"`
	Principal string `json:"principal"`
	Target    string `json:"target,omitzero"`
	// Banned asks the gateway to close the exit's open connections at once, and not only between
	// two requests.
	Banned bool `json:"banned,omitzero"`
}
