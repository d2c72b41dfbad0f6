package operator

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"

	authenticationv1 "k8s.io/client-go/kubernetes/typed/authentication/v1"
	authorizationv1 "k8s.io/client-go/kubernetes/typed/authorization/v1"
	certutil "k8s.io/client-go/util/cert"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/scrapeauth"
)

// The operator needs these RBAC permissions to ask the API server who may read the metrics.
//
// +kubebuilder:rbac:groups=authentication.k8s.io,resources=tokenreviews,verbs=create
// +kubebuilder:rbac:groups=authorization.k8s.io,resources=subjectaccessreviews,verbs=create

// serveMetrics serves the metrics over HTTPS to clients with RBAC permission to get /metrics. With
// --metrics-secure=false, it serves them over HTTP without authentication.
func (a *app) serveMetrics(ctx context.Context, handler http.Handler) error {
	o := a.o
	if o.metricsAddress == "0" {
		return nil
	}
	if !o.metricsSecure {
		return servePort(ctx, a.mgr, "metrics-bind-address", o.metricsAddress, nil, metricsOnly(handler))
	}

	authentication, err := authenticationv1.NewForConfigAndClient(a.mgr.GetConfig(), a.mgr.GetHTTPClient())
	if err != nil {
		return err
	}

	authorization, err := authorizationv1.NewForConfigAndClient(a.mgr.GetConfig(), a.mgr.GetHTTPClient())
	if err != nil {
		return err
	}

	gate := scrapeauth.New(scrapeauth.Options{
		Authentication: authentication, Authorization: authorization,
		Clock: a.clock, Log: a.mgr.GetLogger().WithName("metrics"),
	})

	// Only requests for /metrics reach the authorization check. Kubernetes allows every account to get
	// some other paths, and enough such requests would evict a real scraper from the check's cache.
	return servePort(ctx, a.mgr, "metrics-bind-address", o.metricsAddress,
		a.files.metricsTLS, metricsOnly(gate.Wrap(handler)))
}

// metricsOnly serves handler at /metrics.
func metricsOnly(handler http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", handler)
	return mux
}

// metricsTLS returns the TLS configuration of the metrics endpoint. It uses the certificate in
// --metrics-cert-dir, which is reloaded when it changes, or else a self-signed certificate.
func (a *app) metricsTLS() (*tls.Config, error) {
	if a.o.metricsCerts == "" {
		crt, key, err := certutil.GenerateSelfSignedCertKeyWithFixtures("localhost",
			[]net.IP{net.IPv4(127, 0, 0, 1)}, nil, "")
		if err != nil {
			return nil, fmt.Errorf("making a certificate for metrics: %w", err)
		}

		pair, err := tls.X509KeyPair(crt, key)
		if err != nil {
			return nil, fmt.Errorf("making a certificate for metrics: %w", err)
		}
		return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
	}

	secure, err := a.reloadingTLS("metrics", filepath.Join(a.o.metricsCerts, "tls.crt"),
		filepath.Join(a.o.metricsCerts, "tls.key"))
	if err != nil {
		return nil, fmt.Errorf("--metrics-cert-dir=%s: %w", a.o.metricsCerts, err)
	}
	return secure, nil
}

// reloadingTLS returns a TLS configuration with the certificate in the given files. The certificate
// is reloaded when the files change, and appears in the metrics under the name use.
func (a *app) reloadingTLS(use, chain, key string) (*tls.Config, error) {
	pair, err := certfile.Load(chain, key, a.clock, a.mgr.GetLogger().WithName("certificates"))
	if err != nil {
		return nil, err
	}
	a.certificates[use] = pair
	return &tls.Config{GetCertificate: pair.GetCertificate, MinVersion: tls.VersionTLS12}, a.mgr.Add(pair)
}

// discoveryTLS returns the TLS configuration of the discovery API, or nil for plain HTTP.
func (a *app) discoveryTLS() (*tls.Config, error) {
	o := a.o
	if o.discoveryCert == "" {
		return nil, nil //nolint:nilnil // no TLS is no error
	}

	secure, err := a.reloadingTLS("discovery", o.discoveryCert, o.discoveryKey)
	if err != nil {
		return nil, fmt.Errorf("--discovery-tls-cert-file=%s, --discovery-tls-key-file=%s: %w",
			o.discoveryCert, o.discoveryKey, err)
	}
	return secure, nil
}
