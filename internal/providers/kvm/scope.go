package kvm

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

var _ provider.Scoper = (*Provider)(nil)

// InScope implements provider.Scoper.
func (p *Provider) InScope(id string) error {
	_, _, err := p.placeOf("get", id)
	return err
}

// Sites implements provider.Scoper. It returns the values that identify the machine behind the host
// name in id: its address and socket, and its UUID if hostUUID is configured. The address of a host
// that has instances can therefore be changed once its hostUUID is set.
func (p *Provider) Sites(id string) []string {
	_, h, err := p.placeOf("get", id)
	if err != nil {
		return nil
	}

	sites := []string{"address " + strings.ToLower(h.config.Address) + " " + h.config.Socket}
	if h.config.HostUUID != "" {
		sites = append(sites, "uuid "+h.config.HostUUID)
	}
	return sites
}
