package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (a *app) banCommand() *cobra.Command {
	var session string
	var rateLimited bool
	var r client.Report
	cmd := &cobra.Command{
		Use:   "ban [PROXY | EXIT-ADDRESS] [--session ID]",
		Short: "Report that a site has banned an exit",
		Long: `Report that a site has banned an exit. The exit goes into cooldown for that site,
and a pool with --rotate-after-bans replaces it.

--session alone reports the exit that the session is on now. If several workers
share the session, also name the exit that was banned, so that a late report
does not hit the next one.

A rotating proxy gets no cooldown. The reported exit is dropped for every site.
Name it with --exit, because all of its exits have the same proxy.`,
		Example: `  epx ban --session cart
  epx ban --session cart default/de-x7k2p
  epx ban 203.0.113.9 --target shop.example --for 1h`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.complete(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			switch {
			case session == "" && len(args) == 0:
				return usagef("name a proxy, an exit address or --session")
			case cmd.Flags().Changed("exit") && !rotating.ValidName(r.Exit):
				return usagef("--exit must be the name of an exit from X-Egress-Exit or epx get leases")
			case session != "" && !gatewayapi.ValidSession(session):
				return errSessionID
			case cmd.Flags().Changed("for") && r.Cooldown <= 0:
				return usagef("--for must be positive")
			}
			if r.Result = client.ResultBanned; rateLimited {
				r.Result = client.ResultRateLimited
			}
			if r.Target, err = canonicalTarget(r.Target); err != nil {
				return err
			}
			c, err := a.api(cmd.Context())
			if err != nil {
				return err
			}
			if session != "" {
				return a.banSession(cmd, c, session, args, r)
			}
			proxies, err := a.proxiesNamed(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			for _, p := range proxies {
				if err := c.ReportProxy(cmd.Context(), p.Namespace, p.Name, r); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout(), a.displayName(p.Namespace, p.Name), effectOfBan(p, r))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&session, "session", "", "report the exit of the session `ID`")
	f.StringVar(&r.Exit, "exit", "", "`NAME` of the banned exit of a rotating proxy, from X-Egress-Exit or epx get leases")
	f.StringVar(&r.Target, "target", "", "`HOST` of the site (default: the session's site, or else every site)")
	f.DurationVar(&r.Cooldown, "for", 0, "length of the cooldown (default: the operator's --cooldown-window; at most its --max-cooldown)")
	f.BoolVar(&rateLimited, "rate-limited", false, "report a rate limit, which never replaces the proxy")
	return cmd
}

// effectOfBan completes a sentence about p after a report without a session.
func effectOfBan(p client.Proxy, r client.Report) string {
	target := cmp.Or(r.Target, "every site")
	switch {
	case p.Rotating == nil:
		return "is in cooldown for " + target + "."
	case !p.Rotating.Sessions:
		return "changes its exit with each connection, so no cooldown starts."
	case r.Exit != "":
		return "rotates, so no cooldown starts. The exit " + r.Exit + " is dropped."
	}
	return "rotates, so no cooldown starts. The exits that you use without a session are dropped for " + target + "."
}

// rotates reports whether the proxy namespace/name, or without one that of the session, is known to rotate.
func rotates(ctx context.Context, c *api, session, proxy string) bool {
	if namespace, name, named := strings.Cut(proxy, "/"); named {
		p, err := c.Proxy(ctx, namespace, name)
		return err == nil && p.Rotating != nil
	}
	lease, err := c.Session(ctx, session)
	return err == nil && lease.Exit != ""
}

// banSession reports the exit that args name, or without args the one that the session is on.
func (a *app) banSession(cmd *cobra.Command, c *api, session string, args []string, r client.Report) (err error) {
	exit := "The exit"
	if len(args) > 0 {
		if r.Proxy, err = a.fullName(cmd.Context(), c, args[0]); err != nil {
			return err
		}
		exit += " " + printable(cmp.Or(r.Exit, args[0]), "")
	} else if r.Exit != "" { // a report names an exit together with its proxy
		lease, err := c.Session(cmd.Context(), session)
		if err != nil {
			return fmt.Errorf("finding the proxy of the session %s: %w", session, err)
		}
		r.Proxy = lease.Proxy.Namespace + "/" + lease.Proxy.Name
		exit += " " + r.Exit
	}
	effect := "is in cooldown"
	if rotates(cmd.Context(), c, session, r.Proxy) {
		effect = "is dropped. The proxy rotates, so no cooldown starts"
	}
	err = c.ReportSession(cmd.Context(), session, r)
	switch {
	case errors.Is(err, client.ErrUnknownLease) && r.Proxy != "":
		return notFoundf("there is no session %s or no proxy %s; epx get leases lists the sessions and their proxies", session, r.Proxy)
	case errors.Is(err, client.ErrUnknownLease):
		return notFoundf("there is no session %s; epx get leases lists the sessions", session)
	case err != nil:
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s of the session %s %s.\n", exit, session, effect)
	return nil
}

// fullName returns namespace/name for a proxy or an exit address. A full name is not looked up, because a pool may already have
// replaced that proxy.
func (a *app) fullName(ctx context.Context, c *api, arg string) (string, error) {
	if namespace, name, _ := strings.Cut(arg, "/"); namespace != "" && name != "" && !strings.Contains(name, "/") {
		return arg, nil
	}
	proxies, err := a.proxiesNamed(ctx, c, arg)
	if err != nil {
		return "", err
	}
	if len(proxies) > 1 {
		return "", usagef("%d proxies have the address %s; name the session's proxy as namespace/name", len(proxies), arg)
	}
	return proxies[0].Namespace + "/" + proxies[0].Name, nil
}

// proxiesNamed returns the proxy with a name, or all with an exit address. Where the exit is unknown, the address that
// clients connect to stands for it.
func (a *app) proxiesNamed(ctx context.Context, c *api, arg string) ([]client.Proxy, error) {
	proxies, err := collect(c.Proxies(ctx, client.ListOptions{Namespace: a.namespace, PageSize: 1000}))
	if err != nil {
		return nil, err
	}
	proxies = slices.DeleteFunc(proxies, func(p client.Proxy) bool {
		return arg == "" || arg != cmp.Or(p.ExitAddress, p.IP) && arg != p.Namespace+"/"+p.Name && arg != a.displayName(p.Namespace, p.Name)
	})
	if len(proxies) == 0 {
		return nil, notFoundf("no proxy has the name or the exit address %q; epx get proxies lists them", arg)
	}
	return proxies, nil
}
