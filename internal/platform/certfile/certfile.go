// Package certfile reads a server's certificate chain and key from two files, and again when they change.
//
// It is here, not controller-runtime's certwatcher, because that one takes a chain for unchanged while its leaf is: an issuer that
// was missing would never be shown.
package certfile

import (
	"context"
	"crypto/tls"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sync/errgroup"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// maxBytes of either file is what a Secret holds.
	maxBytes = 1 << 20
	// settle is how long a content has to stay before it counts: a chain that is cut off behind its leaf is a valid one.
	settle = time.Second
	// interval is how often the files are read without a notice, of which there is none where a link leads into another folder.
	interval = 10 * time.Second
)

// Pair is the certificate of the files. It is safe for concurrent use.
type Pair struct {
	chain, key filewatch.Watcher
	log        logr.Logger
	reading    sync.Mutex // or what was read earlier could be stored later
	now        atomic.Pointer[tls.Certificate]
	refused    atomic.Bool
}

// Load reads the files, which must be PEM of at most 1 MiB and belong together; the chain begins with its leaf. No error shows the key.
func Load(chainPath, keyPath string, c clock.WithTicker, log logr.Logger) (*Pair, error) {
	p := &Pair{log: log.WithValues("file", chainPath)}
	p.chain = filewatch.Watcher{Path: chainPath, Limit: maxBytes, Clock: c, Interval: interval, Settle: settle, Changed: p.changed}
	p.key = p.chain
	p.key.Path = keyPath
	var err error
	if p.chain.Known, p.key.Known, err = p.read(); err != nil {
		return nil, err
	}
	return p, nil
}

// read puts what the files say into force, and returns it.
func (p *Pair) read() (chain, key []byte, err error) {
	if chain, err = filewatch.Read(p.chain.Path, maxBytes); err != nil {
		return nil, nil, err
	}
	if key, err = filewatch.Read(p.key.Path, maxBytes); err != nil {
		return nil, nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, nil, err
	}
	p.now.Store(&pair)
	return chain, key, nil
}

// changed reads both files whichever has changed: those of a Secret change together, and are told of one after the other.
func (p *Pair) changed([]byte, error) {
	p.reading.Lock()
	defer p.reading.Unlock()
	_, _, err := p.read()
	p.refused.Store(err != nil)
	if err != nil {
		p.log.Error(err, "the certificate cannot be used; the one before stays in force")
		return
	}
	p.log.Info("the certificate was reloaded")
}

// GetCertificate is that of a tls.Config. It neither blocks nor fails.
func (p *Pair) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return p.now.Load(), nil
}

// NotAfter returns when the leaf in force ends; zero with GODEBUG=x509keypairleaf=0. It does not block.
func (p *Pair) NotAfter() time.Time {
	if leaf := p.now.Load().Leaf; leaf != nil {
		return leaf.NotAfter
	}
	return time.Time{}
}

// Accepted reports whether what the files had last could be used. It does not block.
func (p *Pair) Accepted() bool { return !p.refused.Load() }

// Start takes over changes of the files until ctx ends. A content that is wrong changes nothing but the log and Accepted.
func (p *Pair) Start(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.chain.Run(ctx) })
	g.Go(func() error { return p.key.Run(ctx) })
	return g.Wait()
}

// NeedLeaderElection lets standbys show the certificate too.
func (p *Pair) NeedLeaderElection() bool { return false }
