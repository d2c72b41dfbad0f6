package cloudaccount

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
)

// startSite serves the default probe URL and https://shop.example/, adds their certificate to Env
// as trusted, and returns the server's address.
func (a *Account) startSite() (string, error) {
	certificate := selfsigned.New(x509.Certificate{Subject: pkix.Name{CommonName: "shop.example"}, DNSNames: []string{"www.gstatic.com", "shop.example"}})
	pages := http.NewServeMux()
	pages.HandleFunc("/generate_204", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	pages.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "Welcome to the shop.") })

	server := httptest.NewUnstartedServer(pages)
	server.TLS = certificate.Config()
	server.StartTLS()
	a.closers = append(a.closers, server.Close)

	file := filepath.Join(a.home, "site.pem")
	a.Env = append(a.Env, "SSL_CERT_FILE="+file)
	return server.Listener.Addr().String(), os.WriteFile(file, certificate.PEM, 0o600)
}
