package hetzner

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"
	"golang.org/x/crypto/ssh"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/providersetup"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Discover is a cloudvm.Discoverer that finds the project's name on its SSH keys. If no key has the
// label, it adds one.
func Discover(
	ctx context.Context, block provider.Block, req providersetup.Request,
) (found providersetup.Response, err error) {
	d := &driver{}
	c := &d.config
	if err := cmp.Or(block.Decode(c), cloudvm.CheckEndpoint(block, c.Endpoint, hcloud.Endpoint),
		c.Firewall.Check(block)); err != nil {
		return found, err
	}

	d.api = cloudvm.NewDiscoveryAPI(d, req.Credentials, budget)
	d.connect()
	names, err := d.projectNames(ctx)
	switch {
	case err != nil || slices.Contains(names, c.Project):
		return found, err
	case len(names) > 0:
		found.Keys = map[string]any{"project": slices.Min(names)}
		return found, nil
	}

	// A random name cannot be that of another project, whose empty lists would look like absence.
	name := "proxies-" + strings.ToLower(rand.Text()[:10])
	found.Keys = map[string]any{"project": name}
	if req.DryRun {
		found.Notes = []string{
			"Without --dry-run, an SSH key with a label like this project name is added to the project.",
		}
		return found, nil
	}

	found.Notes = []string{"Added the SSH key " + name +
		" to the project. Its label identifies the project, so keep it. Its private key was discarded."}
	return found, d.addProjectKey(ctx, name)
}

// projectNames returns the usable values of the project label.
func (d *driver) projectNames(ctx context.Context) (names []string, err error) {
	err = d.api.Do(ctx, cloudvm.Request{Name: "list SSH keys"}, func(ctx context.Context) error {
		keys, resp, err := d.client.SSHKey.List(ctx, hcloud.SSHKeyListOpts{
			LabelSelector: labelProject, PerPage: pageSize,
		})
		for _, key := range keys {
			if name := key.Labels[labelProject]; projectName.MatchString(name) {
				names = append(names, name)
			}
		}
		return listed(resp, err)
	})
	return names, err
}

func (d *driver) addProjectKey(ctx context.Context, name string) error {
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}

	key, err := ssh.NewPublicKey(public)
	if err != nil {
		return err
	}

	opts := hcloud.SSHKeyCreateOpts{
		Name: name, PublicKey: strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))),
		Labels: map[string]string{labelProject: name},
	}
	err = d.api.Do(ctx, cloudvm.Request{Name: "add SSH key", Write: true}, func(ctx context.Context) error {
		_, _, err := d.client.SSHKey.Create(ctx, opts)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s; the token needs the permission Read & Write", provider.Cause(err))
	}
	return nil
}
