package operator

import (
	"crypto/tls"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

// files holds what the operator has loaded from the files that its flags name. The files are loaded
// before the operator waits for the API server, so that a wrong flag makes it exit at once.
type files struct {
	principals principals
	inspection server.InspectionOptions
	// discoveryTLS is nil if the discovery API uses plain HTTP.
	discoveryTLS *tls.Config
	// gatewayTLS is nil if the API's second port, for gateways, is off.
	gatewayTLS *tls.Config
	// metricsTLS is nil if the metrics port is off or uses plain HTTP.
	metricsTLS *tls.Config
}

func (a *app) loadFiles() (f files, err error) {
	if f.principals, err = a.principals(); err != nil {
		return f, err
	}

	access := server.Options{
		Token: a.o.discoveryToken, Tokens: f.principals.tokens(), RequireAuth: a.o.requireAuth,
		Gateway: server.GatewayOptions{Token: a.o.gatewayToken, PreviousToken: a.o.previousToken},
	}
	if err := access.CheckTokens(); err != nil {
		return f, err
	}
	if f.inspection, err = a.inspection(); err != nil {
		return f, err
	}
	if f.discoveryTLS, err = a.discoveryTLS(); err != nil {
		return f, err
	}

	if f.gatewayTLS, err = a.gatewayTLS(); err != nil {
		return f, err
	}
	if a.o.metricsAddress != "0" && a.o.metricsSecure {
		f.metricsTLS, err = a.metricsTLS()
	}
	return f, err
}
