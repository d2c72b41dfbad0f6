package cli

import (
	"context"
	"os"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// administratorVariables give a command more than the principal of --as may do.
var administratorVariables = []string{"DISCOVERY_TOKEN", "GATEWAY_TOKEN", "KUBECONFIG", "EPX_DATA_DIR"}

// apiAs connects to the API as a principal of epx up, or as usual if name is empty.
func apiAs(ctx context.Context, a *app, name string) (*api, error) {
	if name == "" {
		return a.api(ctx)
	}
	token, err := tokenOf(a, name)
	if err != nil {
		return nil, err
	}
	c, err := a.api(ctx)
	if err != nil {
		return nil, err
	}
	c.Client, err = client.New(client.Options{BaseURL: c.endpoints[0], Token: token})
	return c, err
}

// tokenOf returns the token of a principal of the data directory.
func tokenOf(a *app, name string) (string, error) {
	stored, err := openPrincipals(a)
	if err != nil {
		return "", err
	}
	entries, err := stored.Tokens()
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(entries, hasName(name))
	if i < 0 {
		return "", noSuchToken(name)
	}
	return entries[i].Token, nil
}

// unsetAdministratorVariables prepares the environment of a command that runs as another principal.
func unsetAdministratorVariables() error {
	for _, name := range administratorVariables {
		if err := os.Unsetenv(name); err != nil {
			return err
		}
	}
	return nil
}
