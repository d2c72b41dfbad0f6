package operator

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

// factories are the provider types that this binary knows.
func (o *Options) factories() map[string]registry.Factory {
	cloud := gcp.Settings{LogPayloads: o.gcpPayloads}
	return map[string]registry.Factory{
		gcp.Type: cloud.New, kubernetes.Type: kubernetes.New, kvm.Type: kvm.New, local.Type: local.New,
		aws.Type: cloudvm.Factory(aws.New), digitalocean.Type: cloudvm.Factory(digitalocean.New), hetzner.Type: cloudvm.Factory(hetzner.New),
	}
}
