package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// tokenTimeout bounds the wait for the operator to read a changed token file, which takes a second.
const tokenTimeout = 30 * time.Second

var (
	errClusterTokens = usagef(`this works only with the principals of epx up, and a cluster has its own token file
Add the output of epx create token NAME --dry-run to that file, and set DISCOVERY_TOKEN to be that principal.`)
	errOtherTokens = unreachablef("this epx up is older than epx, or was given its own --token-file; restart it without that flag")
)

// principals are those of one data directory.
type principals struct {
	standalone.Dir
	// up is nil unless epx up is running.
	up *standalone.Running
}

func openPrincipals(a *app) (*principals, error) {
	dir, err := pinDir(a, errClusterTokens)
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
	return &principals{Dir: dir, up: up}, nil
}

func hasName(name string) func(tokenlist.Entry) bool {
	return func(e tokenlist.Entry) bool { return e.Name == name }
}

// noSuchToken does not repeat a name that could be the token itself.
func noSuchToken(name string) error {
	if !isTokenName(name) {
		return errTokenName
	}
	return notFoundf("there is no token %s; epx get tokens lists them", name)
}

// await blocks until a running epx up accepts token, or until it rejects it.
func (p *principals) await(ctx context.Context, token string, accepted bool) error {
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
	dial := func(ctx context.Context) (net.Conn, error) { return dialURL(ctx, gateway) }
	err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, tokenTimeout, true, func(ctx context.Context) (bool, error) {
		access, err := c.Access(ctx)
		if !accepted {
			return errors.Is(err, client.ErrUnauthorized), nil
		}
		return err == nil && through.Check(ctx, dial, access.Credentials) == nil, nil
	})
	if err != nil && ctx.Err() == nil {
		return unreachablef("the change is saved, but epx up has not applied it within %s; see epx logs", tokenTimeout)
	}
	return err
}

func getTokensCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "tokens", Aliases: []string{"token"}, Short: "List the principals of epx up and their limits, without their tokens", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			stored, err := openPrincipals(a)
			if err != nil {
				return err
			}
			entries, err := stored.Tokens()
			if err != nil {
				return err
			}
			var items []tokenlist.Principal
			for _, e := range entries {
				items = append(items, e.Principal)
			}
			return list(a, cmd.OutOrStdout(), items, "There are no tokens. Add one with epx create token.", tokenColumns, tokenRow)
		},
	}
}

const tokenColumns = "NAME ALLOW DENY SELECTOR NAMESPACES OBSERVER"

func tokenRow(p tokenlist.Principal) []any {
	var allow, deny []string
	if p.Hosts != nil {
		allow = p.Hosts.Allow
		deny = p.Hosts.Deny
	}
	return []any{p.Name, strings.Join(allow, ","), strings.Join(deny, ","), pairs(p.Selector), strings.Join(p.Namespaces, ","), p.Observer}
}

func deleteTokenCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "token NAME...", Short: "Revoke tokens of epx up", Long: "Revoke tokens of epx up, which closes their connections.",
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, names []string) error {
			stored, err := openPrincipals(a)
			if err != nil {
				return err
			}
			var revoked string
			err = stored.ChangeTokens(cmd.Context(), func(entries []tokenlist.Entry) ([]tokenlist.Entry, error) {
				for _, name := range names { // A misspelled name deletes nothing.
					i := slices.IndexFunc(entries, hasName(name))
					if i < 0 {
						return nil, noSuchToken(name)
					}
					revoked = entries[i].Token
				}
				return slices.DeleteFunc(entries, func(e tokenlist.Entry) bool { return slices.Contains(names, e.Name) }), nil
			})
			if err != nil {
				return err
			}
			if err := stored.await(cmd.Context(), revoked, false); err != nil {
				return err
			}
			for _, name := range names {
				fmt.Fprintf(cmd.OutOrStdout(), "Deleted the token %s.\n", name)
			}
			return nil
		},
	}
}
