package server

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/preflight"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// ProviderChecker runs the checks of a provider. Its errors are those of preflight.Runner.
type ProviderChecker interface {
	Run(ctx context.Context, req preflight.Request) (preflight.Report, error)
}

// maxCheckParameter bounds each query parameter of a request that runs a provider's checks, in bytes.
const maxCheckParameter = 1024

// checkProvider runs the checks of a provider. Only the holder of DISCOVERY_TOKEN may call it,
// because it uses the provider's credentials and describes its account.
func (s *publicAPI) checkProvider(x *exchange, r *http.Request) {
	if !s.auth.set || x.principal.Name != DefaultPrincipal {
		x.fail(&apiError{http.StatusForbidden, "forbidden", "only the operator's DISCOVERY_TOKEN may check a provider"})
		return
	}

	req, failure := parseProviderCheck(r)
	if failure != nil {
		x.fail(failure)
		return
	}

	report, err := preflight.Report{}, preflight.ErrUnknownProvider
	if s.o.Providers != nil {
		report, err = s.o.Providers.Run(r.Context(), req)
	}

	switch {
	case errors.Is(err, preflight.ErrBusy):
		x.fail(&apiError{
			http.StatusServiceUnavailable, "overloaded", "another check of a provider is running; retry later",
		})
	case err != nil:
		x.fail(&apiError{http.StatusNotFound, "unknown_provider", "the operator has no such provider"})
	default:
		view := client.ProviderCheck{Type: report.Type, Account: report.Account, OperatorVersion: version.Line("operator")}
		for _, f := range report.Findings {
			view.Findings = append(view.Findings,
				client.Finding{Check: string(f.Subject), Result: string(f.Result), Message: f.Message})
		}
		x.json(http.StatusOK, view)
	}
}

func parseProviderCheck(r *http.Request) (req preflight.Request, failure *apiError) {
	params, failure := parameters(r.URL.RawQuery, "", "region", "zone", "machineType", "image", "port", "proxyUID")
	if failure != nil {
		return req, failure
	}

	for name, value := range params {
		if value == "" || len(value) > maxCheckParameter {
			return req, invalid("%s must have 1 to %d bytes", name, maxCheckParameter)
		}
	}

	req.Provider, req.ProxyUID, req.Port = r.PathValue("name"), params["proxyUID"], v1alpha1.DefaultPort
	req.Placement = provider.Placement{
		Region:      params["region"],
		Zone:        params["zone"],
		MachineType: params["machineType"],
		Image:       params["image"],
	}

	if text, given := params["port"]; given {
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil || port == 0 {
			return req, invalid("port must be within 1 to 65535")
		}
		req.Port = int32(port)
	}
	return req, nil
}
