package host

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/savedflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// UpOptions are the inputs of epx up.
type UpOptions struct {
	startOptions
	// container and contained are containerFlag and containedFlag.
	container, contained bool
}

// NewUp returns the command epx up.
func NewUp(f *factory.Factory) *cobra.Command {
	o := &UpOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run everything on this host, without a cluster",
		Long: `Run etcd, kube-apiserver, the operator and the gateway on this host, and restart
any of them that dies. Pools, proxies, sessions and cooldowns are kept in the
data directory, and so are the default ports. Flags other than --demo apply only
to this run, unless you add --save.`,
		Example: `  epx up --detach
  epx up --demo --data-dir /tmp/epx-demo
  epx up --public-host crawl.example --operator-arg=--cooldown-window=30m --save`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.savable = savedflags.Of(cmd)
			return runUp(cmd.Context(), o)
		},
	}

	flags := cmd.Flags()
	flags.BoolVar(&o.settings.Demo, "demo", false,
		"give a new data directory loopback exits, mock vendors and a site to crawl")
	o.register(cmd)
	flags.StringArrayVar(&o.settings.OperatorArgs, "operator-arg", nil,
		"pass `ARGUMENT` to the operator; can be repeated")
	flags.StringArrayVar(&o.settings.GatewayArgs, "gateway-arg", nil, "pass `ARGUMENT` to the gateway; can be repeated")

	for name, value := range map[string]*bool{containerFlag: &o.container, containedFlag: &o.contained} {
		flags.BoolVar(value, name, false, "")
		_ = flags.MarkHidden(name)
	}
	return cmd
}

func runUp(ctx context.Context, o *UpOptions) error {
	if o.Program.ClientOnly {
		return factory.ErrClientOnly
	}

	dir, err := o.Installation.Dir()
	if err != nil {
		return err
	}
	if err := o.complete(dir, standalone.UpCommand); err != nil {
		return err
	}

	switch {
	case o.contained:
		return o.upContained(ctx, dir)
	case o.container && o.detach:
		return exit.Usagef("--detach would end the container; pass it to docker run, before the image's name")
	case o.container:
		return o.containerInit(dir)
	}
	return o.start(ctx, dir, o.service(dir))
}

func (o *UpOptions) service(dir standalone.Dir) service {
	return service{
		command:                standalone.UpCommand,
		run:                    standalone.Up,
		greet:                  func(up *standalone.Running, next string) error { return o.announce(dir, up, next) },
		events:                 o.Notes,
		leavesWorkingDirectory: true,
		stopping: func(ctx context.Context) {
			sayWhatStays(ctx, o.Installation.Pin(dir), o.Notes, o.contained)
		},
	}
}

// announce prints where everything is and what to type next. The gateway's password is left out,
// because this often goes to a log.
func (o *UpOptions) announce(dir standalone.Dir, up *standalone.Running, next string) error {
	w, self := o.Out, o.Installation.Self()
	return o.Print(up, func() {
		fmt.Fprintf(w,
			"\nepx is ready.\n  Gateway   %s (%s url adds the credentials)\n  API       %s\n  Data      %s\n",
			up.Gateway, self, up.API, dir)
		fmt.Fprintf(w, "  Console   %s (works once; %s console prints another)\n", up.ConsoleLink(), self)
		o.announceOpened(w, up)
		if up.Site == "" {
			fmt.Fprintf(w, "\n%s\n  %s create pool first --provider local\n  %[2]s run -- curl https://example.com/\n",
				next, self)
			fmt.Fprintf(w, "\nTo use a list of proxies instead of this host, run:\n  %s import FILE --source NAME\n",
				self)
			return
		}

		fmt.Fprintf(w, "  Demo site %s (a vendor's list is at %s)\n", up.Site, demosite.ListPath)
		fmt.Fprintf(w, "\n%s\n  %s create pool first --replicas 3\n  curl --noproxy '' -x \"$(%[2]s url)\" %s/\n",
			next, self, up.Site)
		fmt.Fprintf(w, "\nTo add the mock of a rotating vendor, run:\n  %s=%s:%s %s create vendor acme --preset %s --endpoint %s\n",
			preset.EnvCredentials, demovendor.Username, demovendor.Password, self, demovendor.Preset, up.RotatingVendor)
	})
}
