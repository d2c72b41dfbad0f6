package run

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/scratch"
)

// environment says how the command is to use the gateway without a local port.
func (l launch) environment() through.Environment {
	api := l.gateway.API
	e := through.Environment{
		Proxy:   l.gateway.URL.String(),
		APIs:    []string{os.Getenv("EGRESS_API")},
		Site:    api.DemoSite,
		NoProxy: []string{os.Getenv("no_proxy"), os.Getenv("NO_PROXY")},
		// The crawler's helpers are there, such as Splash or Selenium's driver.
		Direct: []string{"http://localhost"},
	}
	if api.Forwarded == nil {
		e.APIs = append(e.APIs, api.Endpoints...)
	} else {
		e.Direct = append(e.Direct, api.Endpoints...)
	}
	return e
}

// openAPIPort makes EGRESS_API name a loopback port, if NO_PROXY cannot have the API's name.
// Otherwise curl, which ignores an entry with a port, would send its token through an exit.
func (l launch) openAPIPort(ctx context.Context, e *through.Environment) (opened bool, _ error) {
	api := l.gateway.API
	remote, err := url.Parse(api.Endpoints[0])
	if err != nil || api.Forwarded != nil || !proxyenv.MayBeAboveSites(remote) {
		return false, err
	}

	local, err := through.OpenAPIPort(ctx, remote, func(ctx context.Context) (net.Conn, error) { return api.Dial(ctx, remote) })
	if err != nil {
		return false, err
	}
	e.APIs = append(e.APIs, local)
	return true, os.Setenv("EGRESS_API", local)
}

// setVariables prepares the command's environment. port is nil without a local port.
func (l launch) setVariables(e through.Environment, port *through.Port, isCaught bool) error {
	if err := l.export(e.Variables()); err != nil {
		return err
	}

	var err error
	switch {
	case l.forward:
		err = errors.Join(l.setChromiumArgs(e.Proxy), l.setJavaOptions(port.Address))
	case isCaught && l.route.Inspected():
		err = l.setJavaOptions(netip.AddrPort{})
	}
	if err != nil || l.route.As == "" {
		return err
	}
	return unsetAdministratorVariables()
}

func (l launch) setChromiumArgs(proxy string) error {
	args := through.ChromiumArgs(proxy, nil)
	if l.route.Inspected() {
		ca, err := l.source.Accept(l.gateway.API, l.gateway.Access)
		if err != nil {
			return err
		}
		published, err := authority.ParseCertificates(ca)
		if err != nil {
			return err
		}
		args = through.ChromiumArgs(proxy, published)
	}
	return os.Setenv("EGRESS_CHROMIUM_ARGS", args)
}

// setJavaOptions gives Java what NO_PROXY and SSL_CERT_FILE give to other clients, so those must be
// set first. proxy is invalid if Java is to connect by itself.
func (l launch) setJavaOptions(proxy netip.AddrPort) (err error) {
	java := through.Java{Proxy: proxy, NoProxy: os.Getenv("NO_PROXY"), Inherited: os.Getenv("JAVA_TOOL_OPTIONS")}
	var notices []string
	if l.route.Inspected() {
		trust := through.JavaTrust{Bundle: os.Getenv("SSL_CERT_FILE"), Program: l.command[0], Getenv: os.Getenv}
		if java.TrustStore, notices, err = trust.Write(); err != nil {
			return fmt.Errorf("storing Java's trust store: %w", err)
		}
	}
	return l.export(java.Variables(), notices)
}

// setTrustVariables makes the command trust the CA, until remove is called. That is never nil.
func (l launch) setTrustVariables() (remove func(), _ error) {
	remove = func() {}
	ca, err := l.source.Accept(l.gateway.API, l.gateway.Access)
	if err != nil {
		return remove, err
	}

	const failure = "--inspect: storing the CA bundle: %w; set TMPDIR, or TMP on Windows, to a writable directory"
	dir, err := scratch.New(os.TempDir())
	if dir == nil { // Any other error concerns only what a killed run has left.
		return remove, fmt.Errorf(failure, err)
	}
	remove = func() { _ = dir.Close() } // It holds no secret.

	trust := through.Trust{CA: ca, Roots: through.SystemRoots(), Getenv: os.Getenv, Dir: dir.Path}
	variables, notices, err := trust.Variables()
	if err != nil {
		return remove, fmt.Errorf(failure, err)
	}
	return remove, l.export(variables, notices)
}

// export prints the notices, and sets the variables in this process, from which the command
// inherits them.
func (l launch) export(variables map[string]string, notices []string) error {
	for _, notice := range notices {
		fmt.Fprintln(l.Notes, "epx:", notice)
	}
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	return nil
}

// administratorVariables give a command more than the principal of --as may do.
var administratorVariables = []string{
	"DISCOVERY_TOKEN", "GATEWAY_TOKEN", "GATEWAY_TOKEN_PREVIOUS", "KUBECONFIG", "EPX_DATA_DIR",
	"EGRESS_VENDOR_CREDENTIALS", envNotifyURL,
}

// unsetAdministratorVariables prepares the environment of a command that runs as another principal.
func unsetAdministratorVariables() error {
	for _, name := range administratorVariables {
		if err := os.Unsetenv(name); err != nil {
			return err
		}
	}
	return nil
}
