package run

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// endSessionTimeout is short because the gateway of epx run may have ended with the script. A
// session that is left ends at its TTL.
const endSessionTimeout = 2 * time.Second

// ForwardOptions are the inputs of epx forward.
type ForwardOptions struct {
	*factory.Factory
	route     route.Flags
	listen    cmdline.Address
	audience  through.Audience
	ephemeral bool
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
you stop it. While the gateway restarts, a new connection waits for up to eight
seconds. Under epx run, it inherits --attr, --pool and --namespace.

On Linux, the port serves only you and root. With --listen, and on other systems,
it serves every user of this host.

With --ephemeral, it also stops when its standard input closes, so it does not
outlive a script that has started it with a pipe. When it stops, it ends its
session, which frees the session's slot on a capped proxy.`,
		Example: `  epx forward --session cart | { read -r url; chromium --proxy-server="$url"; }
  epx forward --listen 127.0.0.1:8118`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("listen") {
				o.audience = through.AllUsers
			}
			return runForward(cmd.Context(), o)
		},
	}

	o.route.Register(f, cmd)
	cmd.Flags().Var(&o.listen, "listen", "open the port to every user of this host, at this loopback address; port 0 picks one")
	cmd.Flags().BoolVar(&o.ephemeral, "ephemeral", false,
		"stop when standard input closes, and end the session when stopping")
	return cmd
}

func runForward(ctx context.Context, o *ForwardOptions) error {
	if !o.listen.Addr().IsLoopback() {
		return exit.Usagef("--listen must be a loopback address, because the port has no password")
	}

	if err := o.route.Inherit(); err != nil {
		return err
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

	if o.ephemeral {
		defer o.endSession(ctx, g)
		var stop context.CancelFunc
		ctx, stop = context.WithCancel(ctx)
		defer stop()
		go func() {
			_, _ = io.Copy(io.Discard, o.In)
			stop()
		}()
	}

	dial = through.SharingUse(through.AwaitRestart(dial, g.Access.Credentials), os.Getenv("EGRESS_GATEWAY"))
	fmt.Fprintf(o.Out, "http://%s\n", l.Addr())
	return through.Forward(ctx, l, dial, g.URL.User, o.audience, notePortFailure(o.Notes))
}

// endSession ends the session of --session, if there is one, even after ctx has ended.
func (o *ForwardOptions) endSession(ctx context.Context, g *route.Gateway) {
	if o.route.Session == "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endSessionTimeout)
	defer cancel()
	if err := g.API.EndSession(ctx, o.route.Session); err != nil {
		fmt.Fprintf(o.Notes, "epx: could not end the session %s: %s\n",
			o.route.Session, output.Printable(err.Error(), ""))
	}
}
