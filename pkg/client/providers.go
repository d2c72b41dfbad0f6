package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// providerCheckTime is the extra time, on top of RequestTimeout, that the operator gets to check a
// provider.
const providerCheckTime = 40 * time.Second

// ProviderCheckOptions describe the instance that the provider should be able to create. Checks
// that need a placement, such as a region or zone, are reported as unchecked if the options give no
// placement.
type ProviderCheckOptions struct {
	Region, Zone, MachineType, Image string
	// Port is the proxy's port. 0 selects the default, 3128.
	Port int32
	// ProxyUID, if set, replaces the usual checks with a single check that the cloud lists no
	// instance of the Proxy with this UID.
	ProxyUID string
}

// ProviderCheck is what the operator found out about a provider.
type ProviderCheck struct {
	// Type is the provider's type.
	Type string `json:"type"`
	// Account names the cloud account or project, and is empty for other backends.
	Account         string    `json:"account,omitempty"`
	OperatorVersion string    `json:"operatorVersion"`
	Findings        []Finding `json:"findings"`
}

// Finding is the result of one check of a provider.
type Finding struct {
	Check string `json:"check"`
	// Result is ok, warning, failed or unchecked.
	Result  string `json:"result"`
	Message string `json:"message"`
}

// CheckProvider has the operator check a provider, with calls that cost nothing and change nothing.
// It needs the operator's DISCOVERY_TOKEN, and blocks for up to a minute. The error is *APIError
// (with the code forbidden or unknown_provider, for example), ErrBadAnswer or the context's error.
func (c *Client) CheckProvider(ctx context.Context, name string, o ProviderCheckOptions) (ProviderCheck, error) {
	query := url.Values{}
	for key, value := range map[string]string{
		"region":      o.Region,
		"zone":        o.Zone,
		"machineType": o.MachineType,
		"image":       o.Image,
		"proxyUID":    o.ProxyUID,
	} {
		if value != "" {
			query.Set(key, value)
		}
	}

	if o.Port != 0 {
		query.Set("port", strconv.Itoa(int(o.Port)))
	}
	a, err := c.do(ctx, call{
		method: http.MethodGet,
		path:   "/v1/providers/" + url.PathEscape(name) + "/check",
		query:  query,
		extra:  providerCheckTime,
	}, http.StatusOK)
	if err != nil {
		return ProviderCheck{}, err
	}

	var check ProviderCheck
	if json.Unmarshal(a.body, &check) != nil || len(check.Findings) == 0 {
		return ProviderCheck{}, fmt.Errorf("%w: findings", ErrBadAnswer)
	}
	return check, nil
}
