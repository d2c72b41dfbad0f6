package kubernetes

import (
	"golang.org/x/crypto/bcrypt"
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

// HashCheaply makes p hash passwords at the lowest cost. At the real cost, hashing would take three
// quarters of the tests' CPU time.
func (p *Provider) HashCheaply() { p.hashCost = bcrypt.MinCost }
