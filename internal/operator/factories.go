package operator

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers"
)

// factories returns the factories of the provider types that this binary knows.
func (o *Options) factories() map[string]registry.Factory {
	return providers.Factories(providers.Settings{LogGCPPayloads: o.gcpPayloads})
}
