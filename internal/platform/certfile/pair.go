package certfile

import (
	"crypto/tls"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"
)

// Pair is a server's certificate. It is safe for concurrent use.
type Pair struct{ *Files[serverCertificate] }

type serverCertificate struct{ *tls.Certificate }

// NotAfter returns when the leaf certificate expires.
func (c serverCertificate) NotAfter() time.Time { return c.Leaf.NotAfter }

// Load reads a certificate chain and its key. Both files must be PEM of at most 1 MiB, the key must
// match, and the chain must begin with its leaf. No error shows the key.
func Load(chainPath, keyPath string, c clock.WithTicker, log logr.Logger) (*Pair, error) {
	files, err := LoadFiles(chainPath, keyPath, func(chain, key []byte) (serverCertificate, error) {
		pair, err := tls.X509KeyPair(chain, key)
		return serverCertificate{&pair}, err
	}, c, log)
	if err != nil {
		return nil, err
	}
	return &Pair{files}, nil
}

// GetCertificate returns the current certificate, for use as tls.Config.GetCertificate. It neither
// blocks nor fails.
func (p *Pair) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return p.Current().Certificate, nil
}
