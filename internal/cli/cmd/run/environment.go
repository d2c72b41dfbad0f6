package run

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// setVariables prepares the command's environment, except for Java.
func (l launch) setVariables() error {
	if err := l.setClientVariables(); err != nil || l.route.As == "" {
		return err
	}
	return unsetAdministratorVariables()
}

func (l launch) setClientVariables() error {
	if !l.forward {
		return l.setProxyVariables()
	}
	// Selenium would otherwise send its commands for the browser to the gateway.
	if err := l.setProxyVariables("http://localhost"); err != nil {
		return err
	}
	return l.setChromiumArgs()
}

func (l launch) setChromiumArgs() error {
	proxy := l.gateway.URL.String()
	args := through.ChromiumArgs(proxy, nil)
	if l.route.Inspected() {
		// setTrustVariables has accepted the source of this CA.
		published, err := authority.ParseCertificates([]byte(l.gateway.Access.CACertificate))
		if err != nil {
			return err
		}
		args = through.ChromiumArgs(proxy, published)
	}
	return os.Setenv("EGRESS_CHROMIUM_ARGS", args)
}

// setJavaOptions gives Java what NO_PROXY and SSL_CERT_FILE give to other clients, so those must be
// set first. The caller removes the file trustStore, unless that is empty.
func (l launch) setJavaOptions(port *through.Port) (trustStore string, _ error) {
	java := through.Java{Proxy: port.Address, NoProxy: os.Getenv("NO_PROXY"), Inherited: os.Getenv("JAVA_TOOL_OPTIONS")}
	if l.route.Inspected() {
		store, err := through.WriteTrustStore(os.Getenv("SSL_CERT_FILE"))
		if err != nil {
			return "", fmt.Errorf("--forward: storing Java's trust store: %w", err)
		}
		java.TrustStore = store
	}
	return java.TrustStore, l.export(java.Variables())
}

// setTrustVariables makes the command of epx run trust the CA.
func (l launch) setTrustVariables() error {
	ca, err := l.source.Accept(l.gateway.API, l.gateway.Access)
	if err != nil {
		return err
	}

	const failure = "--inspect: storing the CA bundle: %w; set %s to a writable directory"
	setting := cmp.Or(map[string]string{"darwin": "HOME", "windows": "LocalAppData"}[runtime.GOOS],
		"XDG_CACHE_HOME or HOME")
	dir := l.trustDir
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf(failure, err, setting)
		}
		dir = filepath.Join(cache, "epx", "trust")
	}

	trust := through.Trust{CA: ca, Roots: through.SystemRoots(), Getenv: os.Getenv, Dir: dir}
	variables, notices, err := trust.Variables()
	if err != nil {
		return fmt.Errorf(failure, err, setting)
	}
	return l.export(variables, notices)
}

func (l launch) setProxyVariables(direct ...string) error {
	g := l.gateway
	return l.export(through.Environment{
		Proxy:   g.URL.String(),
		Direct:  slices.Concat([]string{os.Getenv("EGRESS_API")}, g.API.Endpoints, direct),
		Site:    g.API.DemoSite,
		NoProxy: []string{os.Getenv("no_proxy"), os.Getenv("NO_PROXY")},
	}.Variables())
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
