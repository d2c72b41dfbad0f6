package cloudaccount

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"
)

// startSite serves the default probe URL and https://shop.example/, makes Env trust them, and returns the server's address.
func (a *Account) startSite() (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	template := &x509.Certificate{DNSNames: []string{"www.gstatic.com", "shop.example"}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 1, 0)}
	template.Subject.CommonName = "shop.example"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", err
	}
	pages := http.NewServeMux()
	pages.HandleFunc("/generate_204", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	pages.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "Welcome to the shop.") })
	server := httptest.NewUnstartedServer(pages)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	server.StartTLS()
	a.closers = append(a.closers, server.Close)
	file := filepath.Join(a.home, "site.pem")
	a.Env = append(a.Env, "SSL_CERT_FILE="+file)
	return server.Listener.Addr().String(), os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
}
