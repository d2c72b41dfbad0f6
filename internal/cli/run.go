package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// launch is one command of epx run.
type launch struct {
	app     *app
	gateway *gateway
	route   *route
	source  caSource
	forward bool
	// stays says that this process must outlive the command.
	stays bool
}

const unusedGateway = "epx: the command ended without using the gateway; if it made requests, they went out directly"

// start finds the gateway, and runs the command.
func (l launch) start(cmd *cobra.Command, args []string) (err error) {
	// The variable can also be left from the start of epx serve.
	if err := os.Unsetenv(importer.EnvProxy); err != nil {
		return err
	}
	if l.gateway, err = l.app.gateway(cmd.Context(), l.route); err != nil {
		return err
	}
	if l.route.inspected() {
		if err := l.app.setTrustVariables(l.gateway, l.source); err != nil {
			return err
		}
	}
	return l.run(cmd, args)
}

// run runs the command, behind a local port if it needs one.
func (l launch) run(cmd *cobra.Command, args []string) error {
	if notice := through.NodeNotice(cmd.Context(), args[0]); notice != "" {
		fmt.Fprintln(l.app.notes, "epx:", notice)
	}
	// Many clients cannot use TLS to a proxy, or would not trust its certificate.
	if !l.forward && !l.gateway.inCluster() && l.gateway.url.Scheme != "https" {
		if err := l.setVariables(nil); err != nil {
			return err
		}
		return runWith(cmd, args, l.stays)
	}
	// The command may need the proxy while it handles a signal.
	ctx, stop := context.WithCancel(context.WithoutCancel(cmd.Context()))
	defer stop()
	port, err := l.openPort(ctx)
	if err != nil {
		return err
	}
	if err := l.setVariables(port); err != nil {
		return err
	}
	err = runWith(cmd, args, true)
	// An exitError with a cause means that the command has not started.
	if exit := (*exitError)(nil); !port.Used() && (!errors.As(err, &exit) || exit.err == nil) {
		fmt.Fprintln(l.app.notes, unusedGateway)
	}
	return err
}

// openPort opens a local port until ctx ends, and makes it the gateway's URL.
func (l launch) openPort(ctx context.Context) (*through.Port, error) {
	dial, err := l.app.dialer(ctx, l.gateway)
	if err != nil {
		return nil, err
	}
	local := &url.URL{Scheme: "http", User: l.gateway.url.User}
	var added *url.Userinfo
	if l.forward {
		added, local.User = local.User, nil
	}
	port, err := through.OpenPort(ctx, dial, added, l.app.gatewayFailed)
	if err != nil {
		return nil, err
	}
	local.Host = port.Address.String()
	l.gateway.url = local
	return port, nil
}

// setVariables prepares the command's environment. It needs the port only for --forward.
func (l launch) setVariables(port *through.Port) error {
	if err := l.setClientVariables(port); err != nil || l.route.as == "" {
		return err
	}
	return unsetAdministratorVariables()
}

func (l launch) setClientVariables(port *through.Port) error {
	if !l.forward {
		return l.app.setProxyVariables(l.gateway)
	}
	// Selenium would otherwise send its commands for the browser to the gateway.
	if err := l.app.setProxyVariables(l.gateway, "http://localhost"); err != nil {
		return err
	}
	if err := l.setChromiumArgs(); err != nil {
		return err
	}
	return l.setJavaOptions(port)
}

func (l launch) setChromiumArgs() error {
	proxy := l.gateway.url.String()
	args := through.ChromiumArgs(proxy, nil)
	if l.route.inspected() {
		// setTrustVariables has accepted the source of this CA.
		published, err := authority.ParseCertificates([]byte(l.gateway.access.CACertificate))
		if err != nil {
			return err
		}
		args = through.ChromiumArgs(proxy, published)
	}
	return os.Setenv("EGRESS_CHROMIUM_ARGS", args)
}

// setJavaOptions gives Java what NO_PROXY and SSL_CERT_FILE give to other clients, so those must be set first.
func (l launch) setJavaOptions(port *through.Port) error {
	java := through.Java{Proxy: port.Address, NoProxy: os.Getenv("NO_PROXY"), Inherited: os.Getenv("JAVA_TOOL_OPTIONS")}
	if l.route.inspected() {
		store, err := through.WriteTrustStore(os.Getenv("SSL_CERT_FILE"))
		if err != nil {
			return fmt.Errorf("--forward: storing Java's trust store: %w", err)
		}
		l.app.closers = append(l.app.closers, func() { _ = os.Remove(store) }) //nolint:gosec // the file that was just created
		java.TrustStore = store
	}
	return l.app.setVariables(java.Variables())
}
