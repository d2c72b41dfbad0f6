package operator

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

const memoryStore = "memory"

// leaseStoreOptions are the settings of --lease-store.
type leaseStoreOptions struct {
	url          string
	passwordFile string
	caFile       string
	// password has no flag. It comes from LEASE_STORE_PASSWORD.
	password string
}

// stores holds the persistent stores of one installation. Both stores are nil with
// --lease-store=memory.
type stores struct {
	leases store.Store
	// usage stores the usage counts and also what each Budget has spent. It is separate from the store
	// for proxy leases, so that loading it does not delay the first lease that a new leader grants.
	usage store.Store
	// shared says that several replicas can reach the stores. It is false for files, because one
	// process locks them.
	shared bool
}

// build checks the settings, and returns the function that makes the stores of an installation.
func (o *leaseStoreOptions) build() (func(installation string) stores, error) {
	path, isFile := strings.CutPrefix(o.url, "file://")
	switch {
	case (o.url == memoryStore || isFile) && o.passwordFile+o.caFile != "":
		return nil,
			errors.New("--lease-store-password-file and --lease-store-ca-file require a Valkey URL in --lease-store")
	case o.url == memoryStore:
		return func(string) stores { return stores{} }, nil
	case isFile && (!filepath.IsAbs(path) || strings.HasSuffix(path, "/")):
		return nil,
			errors.New("--lease-store: a file needs an absolute path, as in file:///var/lib/egress-proxies/leases.db")
	case isFile:
		return func(string) stores { return stores{leases: file.New(path), usage: file.New(path + ".usage")} }, nil
	}

	c, err := valkey.ParseURL(o.url)
	if err != nil {
		return nil, fmt.Errorf("--lease-store: %w", err)
	}
	if o.password != "" && o.passwordFile != "" {
		return nil, errors.New("set only one of LEASE_STORE_PASSWORD and --lease-store-password-file")
	}

	c.Password = o.readPassword
	if _, err := c.Password(); err != nil {
		return nil, err
	}
	if c.Roots, err = o.roots(c.TLS); err != nil {
		return nil, fmt.Errorf("--lease-store-ca-file: %w", err)
	}

	return func(installation string) stores {
		return stores{leases: valkey.New(c, installation), usage: valkey.New(c, installation+":usage"), shared: true}
	}, nil
}

func (o *leaseStoreOptions) readPassword() (string, error) {
	if o.passwordFile == "" {
		return o.password, nil
	}
	data, err := os.ReadFile(o.passwordFile)
	if err != nil {
		return "", fmt.Errorf("--lease-store-password-file: %w", err)
	}

	password := strings.TrimRight(string(textfile.Decode(data)), "\r\n")
	if strings.Contains(password, "\x00") {
		return "", errors.New("--lease-store-password-file: it must be text in UTF-8, or in UTF-16 with a byte order mark")
	}
	return password, nil
}

func (o *leaseStoreOptions) roots(useTLS bool) (*x509.CertPool, error) {
	if o.caFile == "" {
		return nil, nil //nolint:nilnil // nil stands for the system's roots
	}
	if !useTLS {
		return nil, errors.New("it requires the scheme valkeys")
	}

	data, err := os.ReadFile(o.caFile)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data) {
		return nil, errors.New("the file contains no PEM certificate")
	}
	return roots, nil
}
