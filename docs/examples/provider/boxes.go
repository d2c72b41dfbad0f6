// Package boxes is the example of docs/development/writing-a-provider.md: a complete provider for an imaginary cloud, built on
// package cloudvm. This file has the configuration and the account, driver.go the machines, and
// discover.go the setup by epx. api.go stands in for an SDK.
package boxes

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"regexp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	// Type is the provider type's name in the configuration.
	Type = "boxes"
	// Visibility is how long an accepted creation may stay invisible.
	Visibility = time.Minute

	defaultEndpoint = "https://api.boxes.example"
)

// Config is the entry's `boxes` block.
type Config struct {
	// Account is the account that the token must belong to. Required.
	Account string `json:"account"`
	// TokenFile is the absolute path of a file with the API token. Required.
	TokenFile string `json:"tokenFile"`
	// Firewall restricts clients.
	Firewall cloudvm.Firewall `json:"firewall"`
	// Endpoint overrides the base URL of the API.
	Endpoint string `json:"endpoint"`
}

var plainName = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)

// budget is half of what the cloud allows.
var budget = cloudvm.Budget{Burst: 100, PerSecond: 1}

type driver struct {
	config Config
	owner  provider.Owner
	api    *cloudvm.API
	// scope is the part of every ID before the name.
	scope string
}

// New returns the provider of one configuration entry. It does not connect.
func New(opts provider.Options, settings cloudvm.Settings) (provider.Provider, error) {
	c, block := Config{Endpoint: defaultEndpoint}, opts.Block
	if err := block.Decode(&c); err != nil {
		return nil, err
	}
	if !plainName.MatchString(c.Account) {
		return nil, block.Errorf("account", "%q: want 1 to 32 characters of a-z, 0-9 and '-'", c.Account)
	}
	err := cmp.Or(cloudvm.CheckPath(block, "tokenFile", c.TokenFile), c.Firewall.Check(block), cloudvm.CheckEndpoint(block, c.Endpoint, defaultEndpoint))
	if err != nil {
		return nil, err
	}
	d := &driver{config: c, owner: opts.Owner, scope: "accounts/" + c.Account + "/boxes/"}
	d.api = cloudvm.NewAPI(settings, d, budget)
	return cloudvm.New(opts, cloudvm.Spec{Type: Type, Target: c.Account, Cloud: d, API: d.api, Firewall: c.Firewall, Visibility: Visibility}), nil
}

func (d *driver) Credentials(context.Context) (cloudvm.Credentials, error) {
	return cloudvm.ReadToken(d.config.TokenFile)
}

func (d *driver) Verify(ctx context.Context) error {
	var account string
	if err := d.call(ctx, "read account", http.MethodGet, "/account", nil, &account); err != nil {
		return err
	}
	if account != d.config.Account {
		return cloudvm.WrongAccount("the token does not belong to account %s", d.config.Account)
	}
	return nil
}

// classes lists the codes whose HTTP status would be misleading.
var classes = map[string]error{"box_limit": provider.ErrQuotaExceeded, "sold_out": provider.ErrQuotaExceeded}

func (d *driver) Explain(err error) (code, message string, class error) {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e.Code, e.Message, classes[e.Code]
	}
	return "", "", nil
}
