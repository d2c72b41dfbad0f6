package kubernetes

import (
	"k8s.io/client-go/rest"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Visibility is how long a create request may still take effect after the call has ended.
const Visibility = visibility

// NewOn is like New, but uses the given API server and lists three objects per page.
func NewOn(opts provider.Options, cluster *rest.Config) (*Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	p, err := newProvider(opts, c, cluster)
	if err == nil {
		p.pageSize = 3
	}
	return p, err
}
