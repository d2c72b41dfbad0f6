package upstream

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"sync"
)

// maxRoots bounds the cached certificate pools. If more CA bundles than that are in use, some are
// parsed again for each probe.
const maxRoots = 64

// ErrNoCertificate says that a CA bundle is unusable.
var ErrNoCertificate = errors.New("caBundle contains no PEM certificate")

// Roots caches the certificate pools that are made from CA bundles, because parsing a bundle costs
// more than a handshake.
type Roots struct {
	// Base, unless it is nil, is trusted instead of the system's root certificates.
	Base *x509.CertPool

	mu    sync.Mutex
	pools map[[sha256.Size]byte]*x509.CertPool
}

// Pool returns the base roots together with the certificates in bundle. For an empty bundle it
// returns Base.
func (c *Roots) Pool(bundle []byte) (*x509.CertPool, error) {
	if len(bundle) == 0 {
		return c.Base, nil
	}

	sum := sha256.Sum256(bundle)
	c.mu.Lock()
	defer c.mu.Unlock()

	if pool := c.pools[sum]; pool != nil {
		return pool, nil
	}

	pool := c.copyOfBase()
	if !pool.AppendCertsFromPEM(bundle) {
		return nil, ErrNoCertificate
	}
	if c.pools == nil || len(c.pools) >= maxRoots {
		c.pools = map[[sha256.Size]byte]*x509.CertPool{}
	}
	c.pools[sum] = pool
	return pool, nil
}

func (c *Roots) copyOfBase() *x509.CertPool {
	if c.Base != nil {
		return c.Base.Clone()
	}
	pool, err := x509.SystemCertPool()
	if err != nil { // without system roots, the CA bundle alone is trusted
		return x509.NewCertPool()
	}
	return pool
}
