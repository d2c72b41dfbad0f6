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

// What the manifests have to grant for asking the cluster who may see metrics.
//
// +kubebuilder:rbac:groups=authentication.k8s.io,resources=tokenreviews,verbs=create
// +kubebuilder:rbac:groups=authorization.k8s.io,resources=subjectaccessreviews,verbs=create

// serveMetrics has metrics served to whom the cluster lets get them, or over HTTP to everybody.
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
		Authentication: authentication, Authorization: authorization, Clock: a.clock, Log: a.mgr.GetLogger().WithName("metrics"),
	})
	// The gate hears of no other path: every account may get some, and enough of those would push a scraper out of its memory.
	return servePort(ctx, a.mgr, "metrics-bind-address", o.metricsAddress, a.files.metricsTLS, metricsOnly(gate.Wrap(handler)))
}

// metricsOnly serves handler at /metrics.
func metricsOnly(handler http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", handler)
	return mux
}

// metricsTLS has the certificate of the folder, followed as it changes, or one that nobody can verify.
func (a *app) metricsTLS() (*tls.Config, error) {
	if a.o.metricsCerts == "" {
		crt, key, err := certutil.GenerateSelfSignedCertKeyWithFixtures("localhost", []net.IP{net.IPv4(127, 0, 0, 1)}, nil, "")
		if err != nil {
			return nil, fmt.Errorf("making a certificate for metrics: %w", err)
		}
		pair, err := tls.X509KeyPair(crt, key)
		if err != nil {
			return nil, fmt.Errorf("making a certificate for metrics: %w", err)
		}
		return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
	}
	secure, err := a.follow("metrics", filepath.Join(a.o.metricsCerts, "tls.crt"), filepath.Join(a.o.metricsCerts, "tls.key"))
	if err != nil {
		return nil, fmt.Errorf("--metrics-cert-dir=%s: %w", a.o.metricsCerts, err)
	}
	return secure, nil
}

// follow returns TLS with the certificate of the files, which is read again when they change and shown in metrics.
func (a *app) follow(use, chain, key string) (*tls.Config, error) {
	pair, err := certfile.Load(chain, key, a.clock, a.mgr.GetLogger().WithName("certificates"))
	if err != nil {
		return nil, err
	}
	a.certificates[use] = pair
	return &tls.Config{GetCertificate: pair.GetCertificate, MinVersion: tls.VersionTLS12}, a.mgr.Add(pair)
}

// discoveryTLS returns how the discovery API speaks TLS; nil for not at all.
func (a *app) discoveryTLS() (*tls.Config, error) {
	o := a.o
	if o.discoveryCert == "" {
		return nil, nil //nolint:nilnil // no TLS is no error
	}
	secure, err := a.follow("discovery", o.discoveryCert, o.discoveryKey)
	if err != nil {
		return nil, fmt.Errorf("--discovery-tls-cert-file=%s, --discovery-tls-key-file=%s: %w", o.discoveryCert, o.discoveryKey, err)
	}
	return secure, nil
}
