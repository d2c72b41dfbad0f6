// Package run implements the commands that lead a client through the gateway: epx run, epx url, epx forward and epx ca.
package run

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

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
	quiet   bool
	job     jobFlags
	// metricsListen is the address of the embedded gateway's metrics, if any.
	metricsListen cmdline.Address
}

// flagGroups are the sections of the help. The list's section takes the rest, because other packages register those flags.
var flagGroups = []cmdline.FlagGroup{
	{Title: "Proxies for this run", Flags: []string{"proxies", "proxy", "filename", "format", "columns", "skip-invalid"}, TakesRest: true},
	{Title: "Retries and browsers", Flags: []string{"inspect", "mirror", "cache", "no-learning", "forward", "wait"}},
	{Title: "Choice of exits", Flags: []string{"attr", "pool", "session", "ttl", "strict", "target"}},
	{Title: "Health checks", Flags: []string{"probe-url", "probe-interval", "observe-exit"}},
	{Title: "Prices and limits", Flags: []string{"price-per-gb", "price-per-hour", "price-per-request", "tier", "max-concurrent-leases"}},
	{Title: "Gateway and access", Flags: []string{"allow-destinations", "site-ca-file", "gateway-arg", "metrics-listen", "as", "inspect-allow-http"}},
	{Title: "Unattended jobs", Flags: jobFlagNames},
	{Title: "Output", Flags: []string{"quiet", "help"}},
}

// New returns the command epx run.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command with the proxy variables set",
		Long: `Run a command with the gateway's URL in EGRESS_GATEWAY, and in http_proxy,
https_proxy, ws_proxy, wss_proxy and all_proxy in lower and upper case. It also
sets NODE_USE_ENV_PROXY=1, and adds the API's host to NO_PROXY so that no token
passes through an exit. A * in NO_PROXY is ignored. The exit code is the
command's.

With --proxies, --proxy or -f, epx runs the gateway itself until the command ends,
and then prints a summary. It keeps nothing. The command starts when half of the
cheapest proxies work. After three seconds, one is enough, and with none after 20,
epx exits with 3. The command gets EGRESS_API and DISCOVERY_TOKEN, and no variable
that begins with EGRESS_LIST_. After ten seconds without a page, epx says what
the crawl waits for.

A run can also report to a script, unless it uses a cluster. -o json prints the
summary as the last line of standard error, and --summary-file writes it, both
with each lost URL. A URL is lost if it has ended with a block, 401, 451, a 5xx
or an error, and the command has not got it later. Of a browser's requests, only
documents and calls to their own site count. --max-lost and --min-pages replace
the command's exit code with 5, and --give-up-after with 6. All three need
--inspect or --mirror.

With --as, it removes DISCOVERY_TOKEN, the gateway tokens, KUBECONFIG and EPX_DATA_DIR.
That is no sandbox: the command can still read your files and connect directly.

With --inspect or --mirror, it also makes curl, wget, git, Python, Node and Go
trust the gateway. It sets SSL_CERT_FILE, CURL_CA_BUNDLE, REQUESTS_CA_BUNDLE,
GIT_SSL_CAINFO, NODE_EXTRA_CA_CERTS and SYSTEM_WGETRC to use a bundle in your
cache directory. The bundle has the system's roots (Mozilla's on Windows) and
the gateway's CA. If one of these variables already names a certificate file,
the bundle includes that file. Clients that leave verification to macOS or
Windows, such as Go programs and the curl and git of Windows, ignore these
variables.

EGRESS_CA_FILE names the same bundle for other clients, and PHP_INI_SCAN_DIR
makes PHP use it.

With --forward, the variables name a loopback port that adds the credentials,
and that every user of this host can use until the command ends. Pass
EGRESS_CHROMIUM_ARGS to Chromium; Java reads JAVA_TOOL_OPTIONS by itself. Both
set the proxy and, with inspection, the CA. epx then also says if the command
ends without using the gateway.`,
		Example: `  epx run --proxies list.txt --inspect -- scrapy crawl shop
  epx run --proxy env --rotating --inspect -- scrapy crawl shop
  epx run --proxies list.txt --inspect --max-lost 1% --min-pages 100 --give-up-after 5m -- scrapy crawl shop
  epx run --attr country=de -- scrapy crawl shop
  epx run --inspect -- curl https://shop.example/
  epx run --forward --mirror --session cart -- node browser.mjs`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.New("the command to run is missing; put it last, as in -- scrapy crawl shop")
			}
			return nil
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
	cmd.Flags().BoolVar(&o.forward, "forward", false, "run the command behind a local port that needs no password, for browsers and Java")
	cmd.Flags().BoolVarP(&o.quiet, "quiet", "q", false, "do not say how many proxies work or what the crawl waits for; warnings and the summary stay")
	cmd.Flags().Var(&o.metricsListen, "metrics-listen", "address for /metrics, without authentication")
	o.job.register(cmd.Flags())
	cmdline.GroupFlags(cmd, flagGroups)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	if o.inputs.Given() {
		return runEmbedded(ctx, o)
	}
	if err := o.inputs.CheckUnused(); err != nil {
		return err
	}
	if o.metricsListen.IsValid() {
		return exit.Usagef("--metrics-listen needs --proxies, --proxy or -f; otherwise give it to epx serve or epx up")
	}
	if o.isJob() {
		return runShared(ctx, o)
	}
	return launch{Options: o}.start(ctx, o.Installation)
}
