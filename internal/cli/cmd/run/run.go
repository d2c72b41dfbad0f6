// Package run implements the commands that lead a client through the gateway: epx run, epx url, epx
// forward and epx ca.
package run

import (
	"cmp"
	"context"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
)

// Options are the inputs of epx run.
type Options struct {
	*factory.Factory
	given cmdline.Given
	// command is the user's command with its arguments.
	command []string
	route   route.Flags
	source  route.CASource
	inputs  listflags.Flags
	forward bool
	// allowDirect says that the command's direct connections are not caught.
	allowDirect bool
	quiet       bool
	unattended  unattendedFlags
	// job is nil without --job, and until its run has begun.
	job *jobRun
	// metricsListen is the address of the embedded gateway's metrics, if any.
	metricsListen cmdline.Address
	// lastNotice is the last line that the embedded gateway has printed, as a string.
	lastNotice atomic.Value
}

// flagGroups are the sections of the help. The list's section takes the rest, because other
// packages register those flags.
var flagGroups = []cmdline.FlagGroup{
	{Title: "Common flags", Flags: []string{
		"proxies", "proxy", "inspect", "filename", "attr", "session", "forward",
		"rate", "budget", "job", "max-lost", "min-pages", "give-up-after",
	}},
	{Title: "Proxies for this run", Flags: []string{"format", "columns", "skip-invalid"}, TakesRest: true},
	{Title: "Retries and browsers", Flags: []string{"mirror", "cache", "no-learning", "wait"}},
	{Title: "Choice of exits", Flags: []string{"pool", "ttl", "strict", "target"}},
	{Title: "Health checks", Flags: []string{"probe-url", "probe-interval", "observe-exit"}},
	{
		Title: "Prices and limits",
		Flags: []string{
			"price-per-gb", "price-per-hour", "price-per-request", "tier", "max-concurrent-leases", "rate-per-exit",
		},
	},
	{Title: "Gateway and access", Flags: []string{
		"via", "via-credentials-file", "allow-destinations", "site-ca-file",
		"allow-direct", "gateway-arg", "metrics-listen", "as", "inspect-allow-http",
	}},
	{Title: "Output", Flags: []string{"summary-file", "notify-url", "quiet", "help"}},
}

// New returns the command epx run.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command through the gateway",
		Long: `Run a command through the gateway, on Linux even if it ignores the proxy
variables. Add --inspect to have blocked requests retried, and to use --rate or
judge losses. Give clients a timeout of 180 seconds, because requests can be queued.

With --proxies, --proxy or -f, epx runs its own gateway.
Otherwise it uses that of epx serve, epx up or a cluster. Its own gateway or
--inspect gives a summary, as JSON with -o json.

For variables, the CA bundle, exit codes and signals, see docs/reference/epx.md.`,
		Example: `  epx run --proxies list.txt --inspect -- scrapy crawl shop
  epx run --proxy env --rotating --inspect -- scrapy crawl shop
  epx run --inspect --job shop --max-lost 1% -- scrapy crawl shop
  epx run --attr country=de -- curl https://shop.example/
  epx run --forward --mirror --session cart -- node browser.mjs`,
		Args: func(cmd *cobra.Command, args []string) error {
			return cmp.Or(checkCommand(args), checkBooleanFlag(cmd.Flags(), f.Program.Args, args))
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.given = cmd.Flags().Changed
			o.command = args
			return run(cmd.Context(), o)
		},
	}

	cmd.Flags().SetInterspersed(false)
	o.route.Register(f, cmd)
	o.source.Register(cmd)
	o.inputs.Register(cmd, false)
	o.inputs.Limits.Register(cmd.Flags())
	cmd.Flags().BoolVar(&o.forward, "forward", false, "use a local port that needs no password, for browsers and Java")
	cmd.Flags().BoolVar(&o.allowDirect, "allow-direct", false,
		"catch no direct connections; for sudo and snaps")
	cmd.Flags().BoolVarP(&o.quiet, "quiet", "q", false, "print no progress, only warnings and the summary")
	cmd.Flags().Var(&o.metricsListen, "metrics-listen", "address for /metrics, without authentication")
	o.unattended.register(cmd.Flags())
	cmdline.GroupFlags(cmd, flagGroups)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	if os.Getpid() == 1 { // In a container, orphans such as a browser's helpers would stay as zombies.
		return child.Init(o.Program.Args)
	}
	if o.inputs.Given() {
		return runEmbedded(ctx, o)
	}
	if err := o.inputs.CheckUnused(); err != nil {
		return err
	}
	if o.metricsListen.IsValid() {
		return exit.Usagef("--metrics-listen needs --proxies, --proxy or -f; otherwise give it to epx serve or epx up")
	}
	if err := o.route.Inherit(); err != nil {
		return err
	}

	// The requests of a plain run within another run count for that one.
	if o.isUnattended() || o.route.Inspected() && !route.IsInRun() {
		return runShared(ctx, o)
	}
	return launch{Options: o}.start(ctx, o.Installation)
}
