package kubernetes

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

var (
	_ provider.Scoper     = (*Provider)(nil)
	_ provider.Namespaced = (*Provider)(nil)
)

// InScope implements provider.Scoper.
func (p *Provider) InScope(id string) error {
	_, err := p.placeOf("get", id)
	return err
}

// Sites returns the API server's URL, because an ID does not identify the cluster: namespace names
// repeat across clusters.
func (p *Provider) Sites(string) []string { return []string{p.api.server} }

// InNamespace implements provider.Namespaced.
func (p *Provider) InNamespace(id, namespace string) bool {
	if p.config.Kubeconfig != "" {
		return false // Another cluster can have a namespace of the same name.
	}
	if id == "" {
		return p.inScope(namespace)
	}
	at, err := p.placeOf("get", id)
	return err == nil && at.namespace == namespace
}
