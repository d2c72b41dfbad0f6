package cloudaccount

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
)

// keyPair finds the certificate and the key in the built-in cloud-init template.
var keyPair = regexp.MustCompile(`cert="(.+)"\s+key="(.+)"`)

// guest is the TLS proxy at one address, and acts for whichever VM has that address. Every tunnel
// leads to the account's site.
type guest struct {
	userData func() string
	site     string
}

func (a *Account) startGuests() error {
	site, err := a.startSite()
	if err != nil {
		return err
	}

	for _, address := range a.addresses {
		g := guest{userData: func() string { return a.userData(address) }, site: site}
		l, err := tls.Listen("tcp", net.JoinHostPort(address, "3128"), &tls.Config{GetCertificate: g.certificate})
		if err != nil {
			return err
		}

		server := &http.Server{Handler: g}
		a.closers = append(a.closers, func() { _ = server.Close() })
		go func() { _ = server.Serve(l) }()
	}
	return nil
}

func (g guest) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	found := keyPair.FindStringSubmatch(g.userData())
	if found == nil {
		return nil, errors.New("no VM with a certificate has this address")
	}

	pair, err := tls.X509KeyPair(decoded(found[1]), decoded(found[2]))
	return &pair, err
}

func decoded(text string) []byte {
	data, _ := base64.StdEncoding.DecodeString(text) // Invalid text gives an invalid key or password.
	return data
}

func (g guest) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	login := decoded(strings.TrimPrefix(r.Header.Get("Proxy-Authorization"), "Basic "))
	_, password, _ := strings.Cut(string(login), ":")
	if !strings.Contains(g.userData(), "'"+password+"' | openssl passwd") {
		w.WriteHeader(http.StatusProxyAuthRequired)
		return
	}
	if r.Method != http.MethodConnect {
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}

	site, err := net.Dial("tcp", g.site)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer func() { _ = site.Close() }()

	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}

	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() {
		_, _ = io.Copy(client, site)
		_ = client.Close()
	}()
	_, _ = io.Copy(site, buffered)
}
