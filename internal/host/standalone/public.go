package standalone

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/publictls"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// The first ports that are tried for other machines.
const firstPublicGatewayPort, firstPublicAPIPort = 3443, 8443

// PublicOptions open the gateway and the API to other machines. They get listeners of their own,
// with TLS, so that nothing changes for the clients on this host.
type PublicOptions struct {
	// Host is the name or address by which they reach this host. Without it, nothing is opened.
	Host string
	// CertFile and KeyFile are empty for a self-signed certificate.
	CertFile, KeyFile string
	// Listen and APIListen default to all addresses, with the ports of earlier runs.
	Listen, APIListen netip.AddrPort
}

// Public says how other machines reach a supervisor.
type Public struct {
	// API and Gateway are URLs without credentials.
	API     string `json:"api"`
	Gateway string `json:"gateway"`
	Host    string `json:"host"`
	// CertFile and KeyFile are absolute paths. They can change while the supervisor runs.
	CertFile string `json:"certFile"`
	KeyFile  string `json:"keyFile"`
}

// expiryWarning is how long before its end a certificate needs attention. Automatic renewals come
// earlier.
const expiryWarning = 24 * time.Hour

// Pin identifies the current key. It is empty if the system's roots verify the certificate.
func (p *Public) Pin() (string, error) {
	return publictls.Check(p.Host, p.CertFile, p.KeyFile, time.Now())
}

// Check returns an error if the files would stop a start now, or within a day.
func (p *Public) Check(now time.Time) error {
	if _, err := publictls.Check(p.Host, p.CertFile, p.KeyFile, now); err != nil {
		return fmt.Errorf("%w; the next start will fail", err)
	}
	if _, err := publictls.Check(p.Host, p.CertFile, p.KeyFile, now.Add(expiryWarning)); err != nil {
		return fmt.Errorf("the certificate %s expires within a day", p.CertFile)
	}
	return nil
}

// The operator takes a directory with these two names. They are links to the user's files or to the
// self-signed ones.
func (d Dir) publicFiles() string       { return d.path(keysDir, "public") }
func (d Dir) publicCertificate() string { return filepath.Join(d.publicFiles(), "tls.crt") }
func (d Dir) publicKey() string         { return filepath.Join(d.publicFiles(), "tls.key") }

// configurePublic checks the certificate, completes the addresses of s.Public, and describes them
// in s.running.
func (s *supervisor) configurePublic(ctx context.Context) (err error) {
	p := &s.Public
	if p.Host == "" {
		return nil
	}

	if p.CertFile == "" {
		if p.CertFile, p.KeyFile, err = s.dir.ensureSelfSigned(p.Host, s.notify); err != nil {
			return err
		}
	}

	for _, path := range []*string{&p.CertFile, &p.KeyFile} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}

	if _, err := publictls.Check(p.Host, p.CertFile, p.KeyFile, time.Now()); err != nil {
		return err
	}
	if err := s.dir.linkPublicFiles(p.CertFile, p.KeyFile); err != nil {
		return err
	}

	all := netip.IPv4Unspecified() // Go listens on IPv6 too.
	if p.Listen, err = s.listenAddressOn(ctx, all, "--tls-listen", p.Listen,
		&s.state.PublicGatewayPort, firstPublicGatewayPort); err != nil {
		return err
	}
	if p.APIListen, err = s.listenAddressOn(ctx, all, "--api-tls-listen",
		p.APIListen, &s.state.PublicAPIPort, firstPublicAPIPort); err != nil {
		return err
	}

	url := func(listen netip.AddrPort) string {
		return "https://" + net.JoinHostPort(p.Host, strconv.Itoa(int(listen.Port())))
	}
	s.running.Public = &Public{
		API:      url(p.APIListen),
		Gateway:  url(p.Listen),
		Host:     p.Host,
		CertFile: p.CertFile,
		KeyFile:  p.KeyFile,
	}
	return nil
}

// ensureSelfSigned keeps the key, so that the pin outlasts a new name, and keeps the certificate
// while it fits.
func (d Dir) ensureSelfSigned(host string, notify func(string)) (certFile, keyFile string, _ error) {
	certFile, keyFile = d.path(keysDir, "self-signed.crt"), d.path(keysDir, "self-signed.key")
	_, unfit := publictls.Check(host, certFile, keyFile, time.Now())
	if unfit == nil {
		return certFile, keyFile, nil
	}

	key, err := ensureKey(keyFile, publictls.NewKey)
	if err != nil {
		return "", "", err
	}

	certificate, err := publictls.SelfSign(host, key, time.Now())
	if err != nil {
		return "", "", fmt.Errorf("%s: %w; delete it to get a new key and pin", keyFile, err)
	}
	if err := atomicfile.WriteExclusive(certFile, certificate); err != nil {
		return "", "", err
	}

	if !errors.Is(unfit, fs.ErrNotExist) {
		notify(fmt.Sprintf("Warning: %v. It has been reissued with the same key, so pins still work. Replace any copy of the file.",
			unfit))
	}
	return certFile, keyFile, nil
}

func (d Dir) linkPublicFiles(certFile, keyFile string) error {
	if err := errors.Join(os.RemoveAll(d.publicFiles()), os.Mkdir(d.publicFiles(), 0o700)); err != nil {
		return err
	}
	return errors.Join(os.Symlink(certFile, d.publicCertificate()), os.Symlink(keyFile, d.publicKey()))
}

// GatewayURL returns the one that the API tells its clients.
func (r *Running) GatewayURL() string {
	if r.Public != nil {
		return r.Public.Gateway
	}
	return r.Gateway
}
