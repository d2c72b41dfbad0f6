package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Discover is a cloudvm.Discoverer that finds the token's team and one of its SSH keys.
func Discover(
	ctx context.Context, block provider.Block, req providersetup.Request,
) (found providersetup.Response, err error) {
	d := &driver{}
	c := &d.config
	if err := cmp.Or(block.Decode(c), cloudvm.CheckEndpoint(block, c.Endpoint, defaultEndpoint)); err != nil {
		return found, err
	}

	d.api = cloudvm.NewDiscoveryAPI(d, req.Credentials, budget)
	if err := d.connect(); err != nil {
		return found, err
	}

	team, err := d.team(ctx)
	if err != nil || team == c.Team && len(c.SSHKeys) > 0 {
		return found, err
	}

	keys, _, err := page(ctx, d, "list SSH keys", d.client.Keys.List, 1, 1)
	if err != nil {
		return found, err
	}
	if len(keys) == 0 {
		return found,
			errors.New("the team has no SSH key, so DigitalOcean would mail a root password for each Droplet; " +
				"add one in the control panel or with doctl compute ssh-key import")
	}

	found.Keys = map[string]any{"team": team, "sshKeys": []string{keys[0].Fingerprint}}
	found.Notes = []string{fmt.Sprintf("Droplets get the team's SSH key %.64q.", keys[0].Name)}
	return found, nil
}
