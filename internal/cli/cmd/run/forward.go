package run

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// ForwardOptions are the inputs of epx forward.
type ForwardOptions struct {
	*factory.Factory
	route  route.Flags
	listen cmdline.Address
}

// NewForward returns the command epx forward.
func NewForward(f *factory.Factory) *cobra.Command {
	o := &ForwardOptions{Factory: f}
	o.listen.AddrPort = netip.MustParseAddrPort("127.0.0.1:0")
	cmd := &cobra.Command{
		Use:   "forward",
		Short: "Open a local proxy port that needs no password",
		Long: `Open an HTTP proxy port on loopback that adds the gateway's credentials, for
clients such as Selenium that cannot send them. It prints its URL and runs until
you stop it. Every user of this host can use the port. While the gateway
restarts, a new connection waits for up to eight seconds.`,
		Example: `  epx forward --listen 127.0.0.1:8118 --session cart &
  chromium --proxy-server=http://127.0.0.1:8118`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runForward(cmd.Context(), o) },
	}
	o.route.Register(f, cmd)
	cmd.Flags().Var(&o.listen, "listen", "loopback address of the port; port 0 picks one")
	return cmd
}

func runForward(ctx context.Context, o *ForwardOptions) error {
	if !o.listen.Addr().IsLoopback() {
		return exit.Usagef("--listen must be a loopback address, because the port has no password")
	}
	g, err := route.Find(ctx, o.Installation, &o.route)
	if err != nil {
		return err
	}
	dial, err := g.Dialer(ctx)
	if err != nil {
		return err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", o.listen.String())
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	fmt.Fprintf(o.Out, "http://%s\n", l.Addr())
	return through.Forward(ctx, l, through.AwaitRestart(dial, g.Access.Credentials), g.URL.User, noteUnreachable(o.Notes))
}
