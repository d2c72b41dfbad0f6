// Package providers lists the implementations of the provider types, which are the packages below
// it. It links every SDK, so only the operator imports it. Package catalog describes the same types
// to all other code.
package providers

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/aws"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/digitalocean"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/hetzner"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kubernetes"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
)

// Settings are the operator's flags that concern a provider type.
type Settings struct {
	// LogGCPPayloads is gcp.Settings.LogPayloads.
	LogGCPPayloads bool
}

type implementation struct {
	factory  registry.Factory
	discover cloudvm.Discoverer
}

func implementations(s Settings) map[string]implementation {
	return map[string]implementation{
		aws.Type:          {factory: cloudvm.Factory(aws.New), discover: aws.Discover},
		digitalocean.Type: {factory: cloudvm.Factory(digitalocean.New), discover: digitalocean.Discover},
		gcp.Type:          {factory: gcp.Settings{LogPayloads: s.LogGCPPayloads}.New},
		hetzner.Type:      {factory: cloudvm.Factory(hetzner.New), discover: hetzner.Discover},
		kubernetes.Type:   {factory: kubernetes.New},
		kvm.Type:          {factory: kvm.New},
		local.Type:        {factory: local.New},
	}
}

// Factories returns a new factory for each type, by the type's name.
func Factories(s Settings) map[string]registry.Factory {
	factories := map[string]registry.Factory{}
	for name, i := range implementations(s) {
		factories[name] = i.factory
	}
	return factories
}

// Discoverer returns the function that finds the account for epx create provider, or nil if the
// type has none.
func Discoverer(providerType string) cloudvm.Discoverer {
	return implementations(Settings{})[providerType].discover
}
