// Package digitalocean runs proxies on DigitalOcean Droplets. It is a driver for package cloudvm.
//
// The ID is teams/<team>/droplets/<name>. The API has neither idempotency tokens nor unique names,
// so a creation is sent once for each attempt. If its response is lost, the operator waits until
// the Droplet appears or the visibility window has passed.
//
// godo is held at v1.100.0, because later versions link two modules under the MPL, which the
// licence check rejects.
package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "digitalocean"
	// Visibility is how long an accepted creation may stay invisible. Users have reported minutes,
	// and there is no guarantee.
	Visibility = 5 * time.Minute

	defaultEndpoint = "https://api.digitalocean.com/"
	pageSize        = 200
)

// budget allows 120 requests in a minute and 2,456 in an hour, of the 250 and 5,000 that a token has.
var budget = cloudvm.Budget{Burst: 80, PerSecond: 0.66}

type driver struct {
	config Config
	owner  provider.Owner
	window provider.Window
	// scope is the part of every ID before the name.
	scope  string
	api    *cloudvm.API
	client *godo.Client
	stock  *cloudvm.Stock

	// The rest only saves requests and removes unused tags. A restart may lose it.
	mu       sync.Mutex
	deleting map[string]time.Time // when the deletion was accepted, by identity
	unused   map[string]time.Time // since when a tag has been seen without resources
	swept    time.Time
}

// New returns the provider of one configuration entry. It neither connects nor reads the token.
func New(opts provider.Options, settings cloudvm.Settings) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	opts.Window.Visibility = Visibility
	d := &driver{
		config:   c,
		owner:    opts.Owner,
		window:   opts.Window,
		scope:    "teams/" + c.Team + "/droplets/",
		deleting: map[string]time.Time{},
	}
	d.api = cloudvm.NewAPI(settings, d, budget)
	d.stock = cloudvm.NewStock(d.api, opts.Window.Clock, d.offers)
	if err := d.connect(); err != nil {
		return nil, err
	}

	return cloudvm.New(opts, cloudvm.Spec{
		Type: Type, Target: c.Team, Cloud: d, API: d.api, Firewall: c.Firewall, Visibility: Visibility, SendOnce: true,
	}), nil
}

// connect makes the SDK's client, which sends through d.api.
func (d *driver) connect() (err error) {
	endpoint := strings.TrimSuffix(cmp.Or(d.config.Endpoint, defaultEndpoint), "/") + "/"
	d.client, err = godo.New(d.api.Client, godo.SetBaseURL(endpoint), godo.SetUserAgent("egress-proxies-operator"))
	return err
}

func (d *driver) InScope(id string) error {
	_, err := cloudvm.NameIn(d.scope, id)
	return err
}

func (d *driver) Credentials(context.Context) (cloudvm.Credentials, error) {
	return cloudvm.ReadToken(d.config.TokenFile)
}

func (d *driver) Verify(ctx context.Context) error {
	team, err := d.team(ctx)
	if err == nil && team != d.config.Team {
		// Messages in conditions lose whole UUIDs, which are taken for request IDs.
		return cloudvm.WrongAccount("the token belongs to team %.8s…, not %.8s…", team, d.config.Team)
	}
	return err
}

// team returns the UUID of the token's team.
func (d *driver) team(ctx context.Context) (uuid string, err error) {
	err = d.api.Do(ctx, cloudvm.Request{Name: "read account"}, func(ctx context.Context) error {
		account, _, err := d.client.Account.Get(ctx)
		if err != nil || account == nil || account.Team == nil {
			return cmp.Or(err, errors.New("the response names no team"))
		}
		uuid = account.Team.UUID
		return nil
	})
	return uuid, err
}

// lister is a list method of the SDK.
type lister[T any] func(context.Context, *godo.ListOptions) ([]T, *godo.Response, error)

// page reads one page and the size of the whole list.
func page[T any](
	ctx context.Context, d *driver, name string, list lister[T], number, size int,
) (items []T, total int, err error) {
	err = d.api.Do(ctx, cloudvm.Request{Name: name}, func(ctx context.Context) error {
		got, resp, err := list(ctx, &godo.ListOptions{Page: number, PerPage: size})
		if err != nil || resp.Meta == nil {
			return cmp.Or(err, cloudvm.ErrNotAList)
		}
		items, total = got, resp.Meta.Total
		return nil
	})
	return items, total, err
}

// all reads every page.
func all[T any, K comparable](ctx context.Context, d *driver, name string, list lister[T], key func(T) K) ([]T, error) {
	return cloudvm.NumberedPages(key, func(number int) ([]T, int, error) {
		return page(ctx, d, name, list, number, pageSize)
	})
}
