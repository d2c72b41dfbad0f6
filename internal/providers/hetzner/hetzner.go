// Package hetzner runs proxies on Hetzner Cloud servers. It is a driver for package cloudvm.
//
// The ID is projects/<project>/servers/<name>. Server names are unique in a project, which makes a
// repeated creation harmless. The API does not say which project a token belongs to, so the project
// is recognized by a label on its SSH keys.
package hetzner

import (
	"cmp"
	"context"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "hetzner"
	// Visibility is how long an accepted creation may stay invisible. Hetzner documents no delay
	// and no guarantee.
	Visibility = time.Minute

	labelProject = cloudvm.LabelPrefix + "project"
	pageSize     = 50
)

// budget allows 1,764 requests in an hour, of the 3,600 that a project has.
var budget = cloudvm.Budget{Burst: 360, PerSecond: 0.39}

type driver struct {
	config Config
	owner  provider.Owner
	// scope is the part of every ID before the name.
	scope  string
	api    *cloudvm.API
	client *hcloud.Client
	stock  *cloudvm.Stock
}

// New returns the provider of one configuration entry. It neither connects nor reads the token.
func New(opts provider.Options, settings cloudvm.Settings) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	d := &driver{config: c, owner: opts.Owner, scope: "projects/" + c.Project + "/servers/"}
	d.api = cloudvm.NewAPI(settings, d, budget)
	d.stock = cloudvm.NewStock(d.api, opts.Window.Clock, d.offers)
	d.connect()
	return cloudvm.New(opts, cloudvm.Spec{
		Type:       Type,
		Target:     c.Project,
		Cloud:      d,
		API:        d.api,
		Firewall:   c.Firewall,
		Visibility: Visibility,
	}), nil
}

// connect makes the SDK's client, which sends through d.api.
func (d *driver) connect() {
	d.client = hcloud.NewClient(
		hcloud.WithEndpoint(cmp.Or(d.config.Endpoint, hcloud.Endpoint)), hcloud.WithHTTPClient(d.api.Client),
		hcloud.WithRetryOpts(hcloud.RetryOpts{MaxRetries: 0}), hcloud.WithApplication("egress-proxies-operator", ""),
	)
}

func (d *driver) InScope(id string) error {
	_, err := cloudvm.NameIn(d.scope, id)
	return err
}

func (d *driver) Credentials(context.Context) (cloudvm.Credentials, error) {
	return cloudvm.ReadToken(d.config.TokenFile)
}

func (d *driver) Verify(ctx context.Context) error {
	_, err := d.sshKeys(ctx)
	return err
}

// sshKeys returns the keys that identify the project. Every server gets them, because Hetzner
// otherwise mails a root password.
func (d *driver) sshKeys(ctx context.Context) (keys []*hcloud.SSHKey, err error) {
	selector := labelProject + "=" + d.config.Project
	err = d.api.Do(ctx, cloudvm.Request{Name: "list SSH keys"}, func(ctx context.Context) error {
		var resp *hcloud.Response
		keys, resp, err = d.client.SSHKey.List(ctx, hcloud.SSHKeyListOpts{
			LabelSelector: selector, PerPage: pageSize,
		})
		return listed(resp, err)
	})
	if err == nil && len(keys) == 0 {
		err = cloudvm.WrongAccount("the token's project has no SSH key with the label %s; add the label, or use a token of the right project", selector)
	}
	return keys, err
}

// listed returns the error of a list request, including a response that is not a list.
func listed(resp *hcloud.Response, err error) error {
	if err == nil && resp.Meta.Pagination == nil {
		return cloudvm.ErrNotAList
	}
	return err
}
