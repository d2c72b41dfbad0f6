package boxes

import (
	"cmp"
	"context"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Discover is a cloudvm.Discoverer that finds the account of the token for epx create provider.
func Discover(ctx context.Context, block provider.Block, req providersetup.Request) (providersetup.Response, error) {
	d := &driver{config: Config{Endpoint: defaultEndpoint}}
	if err := cmp.Or(block.Decode(&d.config), cloudvm.CheckEndpoint(block, d.config.Endpoint, defaultEndpoint)); err != nil {
		return providersetup.Response{}, err
	}
	d.api = cloudvm.NewDiscoveryAPI(d, req.Credentials, budget)
	var account string
	if err := d.call(ctx, "read account", http.MethodGet, "/account", nil, &account); err != nil {
		return providersetup.Response{}, err
	}
	return providersetup.Response{Keys: map[string]any{"account": account}}, nil
}
