package cli

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
)

func (a *app) urlCommand() *cobra.Command {
	var r route
	var socks bool
	cmd := &cobra.Command{
		Use:   "url",
		Short: "Print a proxy URL for any client",
		Long:  "Print the gateway's URL with credentials. Without --session, each connection gets the next exit.",
		Example: `  curl -x "$(epx url --attr country=de)" https://shop.example/
  epx url --pool de --session cart -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			g, err := a.gateway(cmd.Context(), &r)
			if err != nil {
				return err
			}
			if g.inCluster() {
				fmt.Fprintln(a.notes, "This URL works only inside the cluster. From here, use epx run or epx forward.")
			}
			if g.api.localGateway != "" && !socks {
				g.url = g.public
				fmt.Fprintln(a.notes, "This URL needs a client that can use TLS to a proxy, and that trusts its certificate. epx run and epx forward need neither.")
			}
			if socks && g.url.Scheme == "https" {
				return usagef("--socks5 does not work with a gateway that uses TLS")
			} else if socks {
				g.url.Scheme = "socks5h"
			}
			password, _ := g.url.User.Password()
			parts := map[string]string{"url": g.url.String(), "server": g.url.Scheme + "://" + g.url.Host, "username": g.url.User.Username(), "password": password}
			return a.print(cmd.OutOrStdout(), parts, func() { fmt.Fprintln(cmd.OutOrStdout(), g.url) })
		},
	}
	r.register(a, cmd)
	cmd.Flags().BoolVar(&socks, "socks5", false, "print a SOCKS5 URL")
	return cmd
}

func (a *app) runCommand() *cobra.Command {
	var r route
	var source caSource
	var forward bool
	var inputs inputFlags
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command with the proxy variables set",
		Long: `Run a command with the gateway's URL in EGRESS_GATEWAY, and in http_proxy,
https_proxy and all_proxy in lower and upper case. It also sets
NODE_USE_ENV_PROXY=1, and adds the API's host to NO_PROXY so that no token passes
through an exit. A * in NO_PROXY is ignored. The exit code is the command's.

With --proxies, --proxy or -f, epx runs the gateway itself until the command ends,
and then prints a summary. It keeps nothing. The command starts when half of the
cheapest proxies work. After three seconds, one is enough, and with none after 20,
epx exits with 3. The command gets EGRESS_API and DISCOVERY_TOKEN, and no variable
that begins with EGRESS_LIST_.

With --as, it removes DISCOVERY_TOKEN, GATEWAY_TOKEN, KUBECONFIG and EPX_DATA_DIR.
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
			l := launch{app: a, route: &r, source: source, forward: forward}
			if inputs.given() {
				return a.runEmbedded(cmd, args, l, &inputs)
			}
			if err := inputs.checkUnused(); err != nil {
				return err
			}
			return l.start(cmd, args)
		},
	}
	cmd.Flags().SetInterspersed(false)
	r.register(a, cmd)
	source.register(cmd)
	inputs.register(cmd, false)
	cmd.Flags().BoolVar(&forward, "forward", false, "run the command behind a local port that needs no password, for browsers and Java")
	return cmd
}

func (a *app) setProxyVariables(g *gateway, direct ...string) error {
	return a.setVariables(through.Environment{
		Proxy:   g.url.String(),
		Direct:  slices.Concat([]string{os.Getenv("EGRESS_API")}, g.api.endpoints, direct),
		Site:    g.api.demoSite,
		NoProxy: []string{os.Getenv("no_proxy"), os.Getenv("NO_PROXY")},
	}.Variables())
}

func (a *app) setVariables(variables map[string]string, notices []string) error {
	for _, notice := range notices {
		fmt.Fprintln(a.notes, "epx:", notice)
	}
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) gatewayFailed(err error) {
	fmt.Fprintln(a.notes, "epx: the gateway is not reachable:", printable(err.Error(), ""))
}

func (a *app) forwardCommand() *cobra.Command {
	var r route
	listen := address{netip.MustParseAddrPort("127.0.0.1:0")}
	cmd := &cobra.Command{
		Use:   "forward",
		Short: "Open a local proxy port that needs no password",
		Long: `Open an HTTP proxy port on loopback that adds the gateway's credentials, for
clients such as Selenium that cannot send them. It prints its URL and runs until
you stop it. Every user of this host can use the port.`,
		Example: `  epx forward --listen 127.0.0.1:8118 --session cart &
  chromium --proxy-server=http://127.0.0.1:8118`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !listen.Addr().IsLoopback() {
				return usagef("--listen must be a loopback address, because the port has no password")
			}
			ctx := cmd.Context()
			g, err := a.gateway(ctx, &r)
			if err != nil {
				return err
			}
			dial, err := a.dialer(ctx, g)
			if err != nil {
				return err
			}
			l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen.String())
			if err != nil {
				return fmt.Errorf("--listen: %w", err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "http://%s\n", l.Addr())
			return through.Forward(ctx, l, dial, g.url.User, a.gatewayFailed)
		},
	}
	r.register(a, cmd)
	cmd.Flags().Var(&listen, "listen", "loopback address of the port; port 0 picks one")
	return cmd
}
