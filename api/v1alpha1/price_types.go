package v1alpha1

import (
	"strings"
	"time"
)

// perRequestProbeTimeout is the default for a proxy with a price per request. An unblocker retries by itself before it responds.
const perRequestProbeTimeout = 90 * time.Second

// Price is what a proxy costs. All prices and Budgets of an installation are in one currency, which the operator does not need to know.
type Price struct {
	// perGB is the price of 1,000,000,000 bytes to or from the proxy, such as "4.5".
	// +optional
	PerGB Amount `json:"perGB,omitempty"`
	// perHour is the price of each hour in which the instance exists, or the Proxy if it is External, such as "0.006".
	// +optional
	PerHour Amount `json:"perHour,omitempty"`
	// perRequest is the price of each request that is sent through the proxy, such as "0.0015". Such a proxy takes only the gateway's
	// inspected and plain HTTP requests, and is probed rarely. Give it a higher tier than your other proxies.
	// +optional
	PerRequest Amount `json:"perRequest,omitempty"`
}

// billsRequests reports whether p, which can be nil, has a price per request other than 0.
func (p *Price) billsRequests() bool {
	return p != nil && strings.Trim(string(p.PerRequest), "0.") != ""
}

// Amount is a sum of money as a decimal number in a string, such as "20" or "0.006".
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')",message="must be a decimal number in quotes without sign or currency, such as \"4\" or \"0.006\", with at most nine digits on each side of the point"
type Amount string
