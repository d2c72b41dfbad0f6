package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/savedflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

// ServeOptions are the inputs of epx serve.
type ServeOptions struct {
	startOptions
	inputs listflags.Flags
}

// NewServe returns the command epx serve.
func NewServe(f *factory.Factory) *cobra.Command {
	o := &ServeOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "serve [--proxies LIST | --proxy URL] [-f FILE]",
		Short: "Run the gateway for a list of proxies, in one process",
		Long: `Run the gateway, the API and the console in one process, without Kubernetes.
The proxies come from one list and from files, which can also hold Sites and
Budgets. While it runs, epx create, apply, edit and delete change the Sites and
Budgets that no file has. Pools need epx up.

A file is reloaded when it is saved, and a URL at each --refresh. A proxy that
has left the list is dropped when it fails, or else after about ten seconds for
a file and three downloads for a URL. An invalid file or list, or a failed
download, changes nothing, and epx status reports it.`,
		Example: `  epx serve --proxies list.txt
  epx serve --proxies env --refresh 1h -f crawl.yaml
  epx serve --proxy env --rotating
  epx serve --demo --data-dir /tmp/epx-demo`,
		Annotations: map[string]string{factory.CreatesDataDir: "true"},
		Args: func(_ *cobra.Command, args []string) error {
			// Cobra's own error would quote the argument, and a list's URL can contain a token.
			if len(args) > 0 {
				return errors.New("serve takes only flags; a list belongs after --proxies, one proxy after --proxy, and a file with objects after -f")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.savable = savedflags.Of(cmd)
			return runServe(cmd.Context(), o)
		},
	}

	o.inputs.Register(cmd, true)
	flags := cmd.Flags()
	flags.BoolVar(&o.settings.Demo, "demo", false,
		"give a new data directory a site to crawl, mock vendors and a list of loopback proxies")
	flags.BoolVar(&o.settings.Force, "force", false,
		"start even without a Budget of the last start, or without the price that a Budget counts by")
	o.register(cmd)
	return cmd
}

func runServe(ctx context.Context, o *ServeOptions) error {
	if runtime.GOOS == "windows" {
		return exit.Usagef("epx serve runs on Linux and macOS; use epx run --proxies, or the all-in-one image")
	}

	dir, err := o.Installation.ServeDir()
	if err != nil {
		return err
	}

	// The detached process has no such argument, so it does not repeat the warning.
	if err := o.inputs.List.CheckProxyArgument(o.Notes); err != nil {
		return err
	}
	if err := o.complete(dir, standalone.ServeCommand); err != nil {
		return err
	}

	_, notRunning := dir.Running()
	if notRunning != nil && !o.inputs.Given() && !o.settings.Demo && !dir.IsDemo() {
		return exit.Usagef("give a list with --proxies, one proxy with --proxy or a file with -f, or try --demo; flags last for one start, unless you add --save")
	}

	return o.start(ctx, dir, service{
		command: standalone.ServeCommand,
		run:     o.serve,
		greet: func(up *standalone.Running, next string) error {
			return o.Print(up, func() { o.announce(o.Out, dir, up, next) })
		},
		events: o.Notes,
	})
}

func (o *ServeOptions) serve(ctx context.Context, dir standalone.Dir, settings standalone.Options) error {
	o.inputs.List.KeepLastList(dir)
	err := standalone.Serve(ctx, dir, settings, func(running *standalone.Running) (embedded.Inputs, error) {
		if running.Site != "" {
			return o.readDemoInputs(ctx, dir, running)
		}
		return o.inputs.Read(ctx, o.Streams, o.Namespace())
	})
	if errors.Is(err, standalone.ErrDropsBudget) {
		return exit.Usagef("%w\nAdd --save to keep the flags for later starts. To lift the limit, add --force.", err)
	}
	if errors.As(err, new(*change.NoPriceError)) {
		return exit.Usagef("%w.\nTo start anyway, add --force.", err)
	}
	return err
}

// readDemoInputs makes the demo's list the default, and lets clients reach its site.
func (o *ServeOptions) readDemoInputs(
	ctx context.Context, dir standalone.Dir, demo *standalone.Running,
) (embedded.Inputs, error) {
	defaults := factory.DemoOf(demo).ProbeFlags()
	if !o.inputs.List.Given() {
		defaults[importer.ProxiesFlag] = demo.Site + demosite.ListPath
	}
	if err := o.inputs.SetDefaults(defaults); err != nil {
		return embedded.Inputs{}, err
	}

	certificate, err := os.ReadFile(dir.DemoCertificate())
	if err != nil {
		return embedded.Inputs{}, err
	}

	read, err := o.inputs.Read(ctx, o.Streams, o.Namespace())
	read.Destinations = append(read.Destinations, netip.MustParsePrefix("127.0.0.0/8"))
	read.SiteCA = append(certificate, read.SiteCA...)
	return read, err
}

// announce prints no password and no link to the console, because the output of a service is often
// collected.
func (o *ServeOptions) announce(w io.Writer, dir standalone.Dir, up *standalone.Running, next string) {
	self := o.Installation.Self()
	fmt.Fprintf(w, "epx is ready.\n  Gateway   %s (%s url adds the credentials)\n  API       %s\n  Data      %s\n",
		up.Gateway, self, up.API, dir)
	fmt.Fprintf(w, "  Console   %s (%s console prints a link)\n", up.Console, self)
	o.announceOpened(w, up)
	const examples = "\n%s\n  %s run --inspect -- curl %s/\n  %[2]s status\n"
	if up.Site == "" {
		fmt.Fprintf(w, examples, next, self, "https://example.com")
		return
	}

	fmt.Fprintf(w, "  Demo site %s and %s\n", up.Site, up.HTTPSSite)
	fmt.Fprintf(w, examples, next, self, up.HTTPSSite)
	fmt.Fprintf(w, "\nTo write a file for -f with the mock of a rotating vendor, run:\n  %s=%s:%s %s create vendor acme --preset %s --endpoint %s --dry-run --show-secrets\n",
		preset.EnvCredentials, demovendor.Username, demovendor.Password, self, demovendor.Preset, up.RotatingVendor)
}
