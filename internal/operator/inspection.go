package operator

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
)

// inspectionOptions configure the CA for HTTPS inspection, and the HTTPS port on which gateways get
// their intermediate certificates if the main API uses plain HTTP.
type inspectionOptions struct {
	caCert           string
	caKey            string
	allowHTTP        bool
	allowTenantTrust bool
	apiAddress       string
	apiCerts         string
}

func (o *inspectionOptions) register(f *flag.FlagSet) {
	f.StringVar(&o.caCert, "inspect-ca-cert-file", "",
		"The `file` with the CA that lets gateways inspect HTTPS. It may hold several certificates: "+
			"all are published, and the one that matches the key signs. It is reloaded when it changes.")
	f.StringVar(&o.caKey, "inspect-ca-key-file", "", "The `file` with the private key for --inspect-ca-cert-file.")
	f.BoolVar(&o.allowHTTP, "inspect-allow-http", false,
		"Sign the intermediates of gateways on other hosts over plain HTTP. "+
			"Anyone who can read that traffic can then impersonate any site to crawlers.")
	f.BoolVar(&o.allowTenantTrust, "inspect-allow-tenant-trust", false,
		"Let a Site's insecureSkipVerify and a Proxy's siteCA take effect. "+
			"Anyone who can write those can then read and forge the inspected traffic through the proxies of their namespace.")
	f.StringVar(&o.apiAddress, "gateway-api-bind-address", "0",
		"A second `address` of the API, with HTTPS, for gateways while crawlers use plain HTTP. 0 disables it.")
	f.StringVar(&o.apiCerts, "gateway-api-cert-dir", "",
		"The `directory` with tls.crt and tls.key for --gateway-api-bind-address, reloaded when they change.")
}

func (o *inspectionOptions) validate() error {
	var errs []error
	if (o.caCert == "") != (o.caKey == "") {
		errs = append(errs, errors.New("--inspect-ca-cert-file and --inspect-ca-key-file: want both or neither"))
	}
	if (o.apiAddress == "0") != (o.apiCerts == "") {
		errs = append(errs, errors.New("--gateway-api-bind-address and --gateway-api-cert-dir: want both or neither"))
	}
	return errors.Join(errs...)
}

// inspection loads the CA for HTTPS inspection, if one is configured, and registers it for
// reloading and for the certificate metrics.
func (a *app) inspection() (server.InspectionOptions, error) {
	o := a.o.inspection
	if o.caCert == "" {
		return server.InspectionOptions{}, nil
	}

	ca, err := certfile.LoadFiles(o.caCert, o.caKey, authority.Parse, a.clock,
		a.mgr.GetLogger().WithName("certificates"))
	if err != nil {
		return server.InspectionOptions{}, fmt.Errorf("--inspect-ca-cert-file=%s, --inspect-ca-key-file=%s: %w",
			o.caCert, o.caKey, err)
	}
	a.certificates["inspection"] = ca
	return server.InspectionOptions{Authority: ca.Current, AllowHTTP: o.allowHTTP}, a.mgr.Add(ca)
}

// gatewayTLS returns the TLS configuration for --gateway-api-bind-address, or nil if that address
// is disabled.
func (a *app) gatewayTLS() (*tls.Config, error) {
	dir := a.o.inspection.apiCerts
	if dir == "" {
		return nil, nil //nolint:nilnil // no second address is no error
	}

	secure, err := a.reloadingTLS("gateway-api", filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	if err != nil {
		return nil, fmt.Errorf("--gateway-api-cert-dir=%s: %w", dir, err)
	}
	return secure, nil
}
