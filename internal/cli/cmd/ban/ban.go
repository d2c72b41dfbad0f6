// Package ban implements epx ban and epx unban, which start and end cooldowns.
package ban

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Options are the inputs of epx ban.
type Options struct {
	*factory.Factory
	given cmdline.Given
	// args has the proxy or the exit address, if there is one.
	args        []string
	session     string
	rateLimited bool
	report      client.Report
}

// New returns the command epx ban.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "ban [PROXY | EXIT-ADDRESS] [--session ID]",
		Short: "Report that a site has banned an exit",
		Long: `Report that a site has banned an exit. The exit goes into cooldown for that site,
and a pool with --rotate-after-bans replaces it. PROXY is a name, HOST:PORT or URL.

--session alone reports the exit that the session is on now. If several workers
share the session, also name the exit that was banned, so that a late report
does not hit the next one.

A rotating proxy gets no cooldown. The reported exit is dropped for every site.
Name it with --exit, because all of its exits have the same proxy.`,
		Example: `  epx ban --session cart
  epx ban --session cart default/de-x7k2p
  epx ban 203.0.113.9 --target shop.example --for 1h`,
		Args:              cmdline.AtMostOneArgument,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.ProxyList{}),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.given = cmd.Flags().Changed
			if o.args, err = withoutCredentials(args); err != nil {
				return err
			}
			return run(cmd.Context(), o)
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&o.session, "session", "", "report the exit of the session `ID`")
	flags.StringVar(&o.report.Exit, "exit", "",
		"`NAME` of the banned exit of a rotating proxy, from X-Egress-Exit or epx get leases")
	flags.StringVar(&o.report.Target, "target", "",
		"`HOST` of the site (default: the session's site, or else every site)")
	flags.DurationVar(&o.report.Cooldown, "for", 0,
		"length of the cooldown (default: the operator's --cooldown-window; at most its --max-cooldown)")
	flags.BoolVar(&o.rateLimited, "rate-limited", false, "report a rate limit, which never replaces the proxy")
	return cmd
}

func run(ctx context.Context, o *Options) (err error) {
	switch {
	case o.session == "" && len(o.args) == 0:
		return exit.Usagef("name a proxy, an exit address or --session")
	case o.given("exit") && !rotating.ValidName(o.report.Exit):
		return exit.Usagef("--exit must be the name of an exit from X-Egress-Exit or epx get leases")
	case o.session != "" && !gatewayapi.ValidSession(o.session):
		return cmdline.ErrSessionID
	case o.given("for") && o.report.Cooldown <= 0:
		return exit.Usagef("--for must be positive")
	}

	o.report.Result = client.ResultBanned
	if o.rateLimited {
		o.report.Result = client.ResultRateLimited
	}
	if o.report.Target, err = cmdline.CanonicalTarget(o.report.Target); err != nil {
		return err
	}

	c, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}
	if o.session != "" {
		return o.banSession(ctx, c)
	}

	proxies, err := proxiesNamed(ctx, o.Installation, c, o.args[0])
	if err != nil {
		return err
	}

	// The entries of one vendor can share a host and port, and still have different exits.
	if len(proxies) > 1 && diagnosis.ProxyAddress(&proxies[0]) == o.args[0] {
		return exit.Usagef("%d proxies have the address %s; name one of them, such as %s",
			len(proxies), o.args[0], o.Installation.DisplayName(proxies[0].Namespace, proxies[0].Name))
	}

	for _, p := range proxies {
		if err := c.ReportProxy(ctx, p.Namespace, p.Name, o.report); err != nil {
			return err
		}
		fmt.Fprintln(o.Out, diagnosis.ProxyLabel(&p, o.Installation.Shorten), effectOfBan(p, o.report))
	}
	return nil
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

// rotates reports whether the proxy namespace/name, or without one that of the session, is known to
// rotate.
func rotates(ctx context.Context, c *factory.API, session, proxy string) bool {
	if namespace, name, named := strings.Cut(proxy, "/"); named {
		p, err := c.Proxy(ctx, namespace, name)
		return err == nil && p.Rotating != nil
	}
	lease, err := c.Session(ctx, session)
	return err == nil && lease.Exit != ""
}

// banSession reports the exit that args name, or without args the one that the session is on.
func (o *Options) banSession(ctx context.Context, c *factory.API) (err error) {
	r := o.report
	subject := "The exit"
	if len(o.args) > 0 {
		if r.Proxy, err = fullName(ctx, o.Installation, c, o.args[0]); err != nil {
			return err
		}
		subject += " " + output.Printable(cmp.Or(r.Exit, o.args[0]), "")
	} else if r.Exit != "" { // a report names an exit together with its proxy
		lease, err := c.Session(ctx, o.session)
		if err != nil {
			return fmt.Errorf("finding the proxy of the session %s: %w", o.session, err)
		}
		r.Proxy = lease.Proxy.Namespace + "/" + lease.Proxy.Name
		subject += " " + r.Exit
	}

	effect := "is in cooldown"
	if rotates(ctx, c, o.session, r.Proxy) {
		effect = "is dropped. The proxy rotates, so no cooldown starts"
	}

	err = c.ReportSession(ctx, o.session, r)
	switch {
	case errors.Is(err, client.ErrUnknownLease) && r.Proxy != "":
		return exit.NotFoundf("there is no session %s or no proxy %s; epx get leases lists the sessions and their proxies",
			o.session, r.Proxy)
	case errors.Is(err, client.ErrUnknownLease):
		return exit.NotFoundf("there is no session %s; epx get leases lists the sessions", o.session)
	case err != nil:
		return err
	}

	fmt.Fprintf(o.Out, "%s of the session %s %s.\n", subject, o.session, effect)
	return nil
}
