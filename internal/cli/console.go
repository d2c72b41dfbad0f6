package cli

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/console"
)

func (a *app) consoleCommand() *cobra.Command {
	var listen address
	var readOnly bool
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Open the web console",
		Long: `Print a link that opens the web console once, within an hour.

epx up and epx serve have a console. For another host or a cluster, or with
--listen, --read-only or --namespace, this command serves one with your
permissions until you stop it.`,
		Example: `  epx console
  epx console --context production --read-only`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, up, err := a.local()
			if err == nil && up != nil && (a.apiURL == "" || a.apiURL == up.API) && !listen.IsValid() && !readOnly && a.namespace == "" {
				return a.printLink(cmd, up.ConsoleLink())
			}
			if !listen.IsValid() {
				listen.AddrPort = netip.MustParseAddrPort("127.0.0.1:0")
			}
			return a.serveConsole(cmd, listen.AddrPort, readOnly)
		},
	}
	cmd.Flags().Var(&listen, "listen", "address of the console; port 0 picks one (default 127.0.0.1:0)")
	cmd.Flags().BoolVar(&readOnly, "read-only", false, "remove all actions, and never show the gateway's password")
	return cmd
}

func (a *app) serveConsole(cmd *cobra.Command, listen netip.AddrPort, readOnly bool) error {
	ctx := cmd.Context()
	api, err := a.api(ctx)
	if err != nil {
		return err
	}
	o := console.Options{API: api.Client, Namespace: a.namespace, Key: []byte(rand.Text()), ReadOnly: readOnly}
	if api.hasKube {
		if o.Kube, o.HomeNamespace, err = a.kube(ctx); err != nil {
			return err
		}
	}
	c, err := console.New(o)
	if err != nil {
		return err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen.String())
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	defer l.Close() //nolint:errcheck // Serve has usually closed it
	host := listen.Addr()
	if !host.IsLoopback() {
		fmt.Fprintln(a.notes, "Warning: the console speaks plain HTTP, so anyone on the network path can take over your session.")
	}
	if host.IsUnspecified() {
		host = netip.MustParseAddr("127.0.0.1")
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	fmt.Fprintln(a.notes, "This link opens the console once. Press Ctrl-C to stop.")
	if err := a.printLink(cmd, console.Link("http://"+net.JoinHostPort(host.String(), port), o.Key)); err != nil {
		return err
	}
	return c.Serve(ctx, l)
}

func (a *app) printLink(cmd *cobra.Command, link string) error {
	return a.print(cmd.OutOrStdout(), map[string]string{"link": link}, func() { fmt.Fprintln(cmd.OutOrStdout(), link) })
}
