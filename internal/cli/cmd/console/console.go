// Package console implements epx console, which prints a link to the web console or serves one.
package console

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/console"
)

// Options are the inputs of epx console.
type Options struct {
	*factory.Factory
	listen   cmdline.Address
	readOnly bool
	// takeRunFlag has the commands that accept --run.
	takeRunFlag []string
}

// New returns the command epx console.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Open the web console",
		Long: `Print a link that opens the web console once, within an hour.

epx up and epx serve have a console. For a running epx run, another host, a
cluster or another principal, or with --listen, --read-only or --namespace, this
command serves one with your permissions until you stop it or the run ends.`,
		Example: `  epx console
  epx console --run
  epx console --context production --read-only`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.takeRunFlag = factory.CommandsWithRunFlag(cmd.Root())
			return run(cmd.Context(), o)
		},
	}

	cmd.Flags().Var(&o.listen, "listen", "address of the console; port 0 picks one (default 127.0.0.1:0)")
	cmd.Flags().BoolVar(&o.readOnly, "read-only", false, "remove all actions, and never show the gateway's password")
	f.AddRunFlag(cmd, factory.AlsoOnTerminal)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	link := o.Installation.LocalConsole()
	if link != "" && !o.listen.IsValid() && !o.readOnly && o.Namespace() == "" {
		return o.printLink(link)
	}
	if !o.listen.IsValid() {
		o.listen.AddrPort = netip.MustParseAddrPort("127.0.0.1:0")
	}
	return o.serve(ctx, o.listen.AddrPort)
}

func (o *Options) serve(ctx context.Context, listen netip.AddrPort) error {
	api, err := o.Installation.API(ctx)
	if err != nil {
		return err
	}

	settings := console.Options{
		API: api.Client, Advice: api.Advice(), Attention: report.Attention(o.Installation),
		Namespace: o.Namespace(), Key: []byte(rand.Text()), ReadOnly: o.readOnly,
	}
	if run := o.Installation.Run(); run != nil {
		follower, err := run.Follow()
		if err != nil {
			return err
		}
		defer follower.Close() //nolint:errcheck // only read
		settings.Run = &console.Run{
			HasEnded: run.Ended, Await: follower.Await,
			Flag: o.Installation.RunFlag(), Commands: o.takeRunFlag,
		}
	}
	if api.HasKube {
		if settings.Kube, settings.HomeNamespace, err = api.Kube(ctx); err != nil {
			return err
		}
	}

	c, err := console.New(settings)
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
		fmt.Fprintln(o.Notes,
			"Warning: the console speaks plain HTTP, so anyone on the network path can take over your session.")
	}

	if host.IsUnspecified() {
		host = netip.MustParseAddr("127.0.0.1")
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	fmt.Fprintln(o.Notes, "This link opens the console once. Press Ctrl-C to stop.")
	if err := o.printLink(console.Link("http://"+net.JoinHostPort(host.String(), port), settings.Key)); err != nil {
		return err
	}
	return c.Serve(ctx, l)
}

func (o *Options) printLink(link string) error {
	return o.Print(map[string]string{"link": link}, func() { fmt.Fprintln(o.Out, link) })
}
