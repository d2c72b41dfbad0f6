// Package principals reads and changes the tokens in the data directory of epx up or epx serve.
package principals

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// tokenTimeout bounds the wait for the operator to read a changed token file, which takes a second.
const tokenTimeout = 30 * time.Second

var (
	errClusterTokens = exit.Usagef(`this works only with the principals of epx up, and a cluster has its own token file
Add the output of epx create token NAME --dry-run to that file, and set DISCOVERY_TOKEN to be that principal.`)
	errOtherTokens = exit.Unreachablef("this epx up was given its own --token-file; restart it without that flag")
)

// ErrName is the error for a name that is not valid.
var ErrName = exit.Usagef("the name of a token must be 1 to 63 lowercase letters, digits and hyphens, and must not be %s",
	tokenlist.DefaultPrincipal)

// ValidName reports whether a principal can have that name.
func ValidName(name string) bool {
	return len(validation.IsDNS1123Label(name)) == 0 && name != tokenlist.DefaultPrincipal
}

// Store holds the principals of one data directory.
type Store struct {
	standalone.Dir
	// up is nil unless epx up is running.
	up *standalone.Running
}

// Open returns the principals of an installation on this host, which need not be running.
func Open(in *factory.Installation) (*Store, error) {
	dir, err := in.HostDir(errClusterTokens)
	if err != nil {
		return nil, err
	}

	up, err := dir.Running()
	switch {
	case errors.Is(err, standalone.ErrNotRunning) && dir.Used():
	case err != nil:
		return nil, err
	case !up.ReadsTokens:
		return nil, errOtherTokens
	}
	return &Store{Dir: dir, up: up}, nil
}

// HasName returns a predicate for the entry of a principal.
func HasName(name string) func(tokenlist.Entry) bool {
	return func(e tokenlist.Entry) bool { return e.Name == name }
}

// NoSuchToken returns the error for an unknown principal. It does not repeat a name that could be
// the token itself.
func NoSuchToken(name string) error {
	if !ValidName(name) {
		return ErrName
	}
	return exit.NotFoundf("there is no token %s; epx get tokens lists them", name)
}

// Await blocks until a running epx up accepts token, or until it rejects it.
func (p *Store) Await(ctx context.Context, token string, accepted bool) error {
	if p.up == nil {
		return nil
	}

	c, err := client.New(client.Options{BaseURL: p.up.API, Token: token})
	if err != nil {
		return err
	}
	defer c.Close(ctx) //nolint:errcheck // it holds no lease

	gateway, err := url.Parse(p.up.Gateway)
	if err != nil {
		return err
	}

	dial := func(ctx context.Context) (net.Conn, error) { return factory.DialURL(ctx, gateway) }
	err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, tokenTimeout, true, func(ctx context.Context) (bool, error) {
		access, err := c.Access(ctx)
		if !accepted {
			return errors.Is(err, client.ErrUnauthorized), nil
		}
		return err == nil && through.Check(ctx, dial, access.Credentials) == nil, nil
	})
	if err != nil && ctx.Err() == nil {
		return exit.Unreachablef("the change is saved, but epx up has not applied it within %s; see epx logs",
			tokenTimeout)
	}
	return err
}

// Token returns the token of a principal of the data directory.
func (p *Store) Token(name string) (string, error) {
	entries, err := p.Tokens()
	if err != nil {
		return "", err
	}

	i := slices.IndexFunc(entries, HasName(name))
	if i < 0 {
		return "", NoSuchToken(name)
	}
	return entries[i].Token, nil
}

// HasObservedCountry reports whether a proxy of a running installation has only an observed country.
// It returns false if the proxies cannot be listed.
func (p *Store) HasObservedCountry(ctx context.Context, namespace string) bool {
	if p.up == nil {
		return false
	}

	c, err := client.New(client.Options{BaseURL: p.up.API, Token: p.up.Token})
	if err != nil {
		return false
	}
	defer c.Close(ctx) //nolint:errcheck // it holds no lease

	for proxy, err := range c.Proxies(ctx, client.ListOptions{Namespace: namespace, PageSize: 1000}) {
		if err != nil {
			break
		}
		if _, stated := proxy.Attributes[policy.Country]; !stated && proxy.ObservedCountry != "" {
			return true
		}
	}
	return false
}
