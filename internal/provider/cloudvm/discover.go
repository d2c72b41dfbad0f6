package cloudvm

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Discoverer implements providersetup.Discover for one provider type. In block, the keys that it
// discovers are either missing or still have the values that were found with earlier credentials.
type Discoverer func(ctx context.Context, block provider.Block, req providersetup.Request) (providersetup.Response, error)

// NewDiscoveryAPI returns an API that does not verify its credentials, for use while their account
// is not known yet. If c is the zero value, the API uses the credentials of account.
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
