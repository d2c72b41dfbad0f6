package cli

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

const serveCommandName = "serve"

func (a *app) serveCommand() *cobra.Command {
	var o standalone.Options
	var host hostFlags
	var inputs inputFlags
	cmd := &cobra.Command{
		Use:   serveCommandName + " [--proxies LIST | --proxy URL] [-f FILE]",
		Short: "Run the gateway for a list of proxies, in one process",
		Long: `Run the gateway, the API and the console in one process, without Kubernetes.
The proxies come from one list and from files, which can also hold Sites and
Budgets. epx create with --dry-run prints such objects. Pools need epx up.

A file is reloaded when it is saved, and a URL at each --refresh. A proxy that
has left the list is dropped when it fails, or else after about ten seconds for
a file and three downloads for a URL. An invalid file or list changes nothing,
and epx status reports it.

The data directory keeps the CA, tokens, sessions, cooldowns, usage, spending
and the default ports. It cannot be that of epx up.`,
		Example: `  epx serve --proxies list.txt
  epx serve --proxies env --refresh 1h -f crawl.yaml
  epx serve --proxy env --rotating
  epx serve --demo --data-dir /tmp/epx-demo`,
		Args: func(_ *cobra.Command, args []string) error {
			// Cobra's own error would quote the argument, and a list's URL can contain a token.
			if len(args) > 0 {
				return errors.New("serve takes only flags; a list belongs after --proxies, one proxy after --proxy, and a file with objects after -f")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if runtime.GOOS == "windows" {
				return usagef("epx serve runs on Linux and macOS; use epx run --proxies, or the all-in-one image")
			}
			dir, err := a.dataDirectory()
			if err != nil {
				return err
			}
			if host.detached {
				err = takeProxyFromEnvironment(cmd)
			} else {
				err = inputs.list.CheckProxyArgument(a.notes)
			}
			if err != nil {
				return err
			}
			if err := host.complete(cmd, dir, &o); err != nil {
				return err
			}
			if !inputs.given() && !o.Demo && !dir.IsDemo() {
				return usagef("give a list with --proxies, one proxy with --proxy or a file with -f, or try --demo; flags last for one start, unless you add --save")
			}
			announce := func(up *standalone.Running, next string) error {
				return a.print(cmd.OutOrStdout(), up, func() { a.announceServe(cmd.OutOrStdout(), dir, up, next) })
			}
			switch {
			case host.detached:
				o.Detached = true
				o.Ready = func(*standalone.Running) error { return logToFile(dir) }
			case host.detach:
				up, err := a.runningOrDetached(cmd, dir, standalone.ServeCommand)
				if err != nil {
					return err
				}
				return announce(up, a.afterDetach())
			default:
				o.Ready = func(up *standalone.Running) error { return announce(up, inForeground) }
			}
			return a.serve(cmd, dir, o, &host, &inputs)
		},
	}
	inputs.register(cmd, true)
	f := cmd.Flags()
	f.BoolVar(&o.Demo, "demo", false, "give a new data directory a site to crawl, mock vendors and a list of loopback proxies")
	host.register(cmd)
	return cmd
}

func (a *app) serve(cmd *cobra.Command, dir standalone.Dir, o standalone.Options, host *hostFlags, inputs *inputFlags) error {
	// A closed terminal stops it in order, and a closed pipe does not stop it.
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	host.attend(ctx, a, dir, &o)
	o.Stopping = func() { fmt.Fprintln(a.notes, "Stopping.") }
	err := standalone.Serve(ctx, dir, o, func(running *standalone.Running) (embedded.Inputs, error) {
		if running.Site != "" {
			return a.readDemoInputs(cmd, inputs, dir, running)
		}
		return inputs.read(cmd, a.namespace)
	})
	if errors.Is(err, standalone.ErrRunning) {
		return fmt.Errorf("%w; see %s status, or stop it with %[2]s down", err, a.self())
	}
	return err
}

// readDemoInputs makes the demo's list the default, and lets clients reach its site.
func (a *app) readDemoInputs(cmd *cobra.Command, inputs *inputFlags, dir standalone.Dir, demo *standalone.Running) (embedded.Inputs, error) {
	defaults := map[string]string{"probe-url": demo.Site + "/", "probe-interval": "5s"}
	if !inputs.list.Given() {
		defaults[importer.ProxiesFlag] = demo.Site + demosite.ListPath
	}
	if err := setDefaults(cmd, defaults); err != nil {
		return embedded.Inputs{}, err
	}
	certificate, err := os.ReadFile(dir.DemoCertificate())
	if err != nil {
		return embedded.Inputs{}, err
	}
	read, err := inputs.read(cmd, a.namespace)
	read.Destinations = append(read.Destinations, netip.MustParsePrefix("127.0.0.0/8"))
	read.SiteCA = append(certificate, read.SiteCA...)
	return read, err
}

// announceServe prints no password and no link to the console, because the output of a service is often collected.
func (a *app) announceServe(w io.Writer, dir standalone.Dir, up *standalone.Running, next string) {
	self := a.self()
	fmt.Fprintf(w, "epx is ready.\n  Gateway   %s (%s url adds the credentials)\n  API       %s\n  Data      %s\n", up.Gateway, self, up.API, dir)
	fmt.Fprintf(w, "  Console   %s (%s console prints a link)\n", up.Console, self)
	a.announceOpened(w, up)
	const examples = "\n%s\n  %s run --inspect -- curl %s/\n  %[2]s status\n"
	if up.Site == "" {
		fmt.Fprintf(w, examples, next, self, "https://example.com")
		return
	}
	fmt.Fprintf(w, "  Demo site %s and %s\n", up.Site, up.HTTPSSite)
	fmt.Fprintf(w, examples, next, self, up.HTTPSSite)
	fmt.Fprintf(w, "\nTo write a file for -f with the mock of a rotating vendor, run:\n  %s=%s:%s %s create vendor acme --preset %s --endpoint %s --dry-run --show-secrets\n",
		envVendorCredentials, demovendor.Username, demovendor.Password, self, demovendor.Preset, up.RotatingVendor)
}

// printableWriter keeps the text of lists and files from controlling the terminal.
type printableWriter struct{ w io.Writer }

func (p printableWriter) Write(text []byte) (int, error) {
	_, err := io.WriteString(p.w, printable(string(text), "\n"))
	return len(text), err
}
