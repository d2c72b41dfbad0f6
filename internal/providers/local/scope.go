package local

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

var _ provider.Scoper = (*Provider)(nil)

// InScope implements provider.Scoper.
func (p *Provider) InScope(id string) error {
	_, err := p.nameOf("get", id)
	return err
}

// Sites returns the state directory, because the host name in an instance ID does not say where the
// state files are kept.
func (p *Provider) Sites(string) []string { return []string{p.dir} }
