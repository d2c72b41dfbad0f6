package cloudvm

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Discoverer implements providersetup.Discover for one type. The block lacks the keys that it finds, or has those of earlier
// credentials.
type Discoverer func(ctx context.Context, block provider.Block, req providersetup.Request) (providersetup.Response, error)

// NewDiscoveryAPI returns an API for credentials whose account is not known yet, and is therefore not verified. With zero
// credentials, it uses those of account.
func NewDiscoveryAPI(account Account, c providersetup.Credentials, budget Budget) *API {
	return NewAPI(Settings{}, unverified{account, Credentials(c)}, budget)
}

type unverified struct {
	Account
	given Credentials
}

func (u unverified) Credentials(ctx context.Context) (Credentials, error) {
	if u.given == (Credentials{}) {
		return u.Account.Credentials(ctx)
	}
	return u.given, nil
}

func (unverified) Verify(context.Context) error { return nil }
