// Package certfile reads certificates and their key from two files, and reloads them when the files
// change.
//
// It replaces controller-runtime's certwatcher, which treats a chain as unchanged as long as its
// leaf is unchanged. With certwatcher, a missing issuer that is added to the file later would never
// be served.
package certfile

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sync/errgroup"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// maxBytes is the largest size of the certificate file and of the key file. It is as much as a
	// Secret can hold.
	maxBytes = 1 << 20
	// settle is how long a file's content must stay unchanged before it is used, because a
	// half-written chain that ends after its leaf is still valid.
	settle = time.Second
	// interval is how often the files are read even without a file system event. No event arrives
	// if a file is a symbolic link into another directory.
	interval = 10 * time.Second
)

// Certificate is the parsed content of a certificate file and its key file.
type Certificate interface {
	NotAfter() time.Time
}

// Files holds the last valid content of a certificate file and its key file. It is safe for
// concurrent use.
type Files[T Certificate] struct {
	chain filewatch.Watcher
	key   filewatch.Watcher
	parse func(chain, key []byte) (T, error)
	log   logr.Logger
	// reading serializes reloads, so that older content cannot overwrite newer content.
	reading sync.Mutex
	now     atomic.Pointer[T]
	refused atomic.Bool
}

// LoadFiles reads two files of at most 1 MiB each, and parses them. The errors of parse are logged,
// so they must not show the key.
func LoadFiles[T Certificate](
	chainPath, keyPath string, parse func(chain, key []byte) (T, error), c clock.WithTicker, log logr.Logger,
) (*Files[T], error) {
	p := &Files[T]{parse: parse, log: log.WithValues("file", chainPath)}
	p.chain = filewatch.Watcher{
		Path:     chainPath,
		Limit:    maxBytes,
		Clock:    c,
		Interval: interval,
		Settle:   settle,
		Changed:  p.changed,
	}

	p.key = p.chain
	p.key.Path = keyPath
	var err error
	if p.chain.Known, p.key.Known, err = p.read(); err != nil {
		return nil, err
	}
	return p, nil
}

// read reads and parses both files, makes the result the current certificate, and returns the
// files' contents.
func (p *Files[T]) read() (chain, key []byte, err error) {
	if chain, err = filewatch.Read(p.chain.Path, maxBytes); err != nil {
		return nil, nil, err
	}
	if key, err = filewatch.Read(p.key.Path, maxBytes); err != nil {
		return nil, nil, err
	}

	pair, err := p.parse(chain, key)
	if err != nil {
		return nil, nil, err
	}
	p.now.Store(&pair)
	return chain, key, nil
}

// changed reloads both files when either has changed. The files of a Secret change together, but
// the watchers report them one after the other.
func (p *Files[T]) changed([]byte, error) {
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

// Current returns the last valid content of the files. It does not block.
func (p *Files[T]) Current() T { return *p.now.Load() }

// NotAfter returns when the current certificate expires. It does not block.
func (p *Files[T]) NotAfter() time.Time { return p.Current().NotAfter() }

// Accepted reports whether the latest content of the files was valid. It does not block.
func (p *Files[T]) Accepted() bool { return !p.refused.Load() }

// Start reloads the files when they change, until ctx ends. Invalid content is logged and makes
// Accepted false, but the current certificate stays in use.
func (p *Files[T]) Start(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.chain.Run(ctx) })
	g.Go(func() error { return p.key.Run(ctx) })
	return g.Wait()
}

// NeedLeaderElection is false, so that standbys reload the certificate too.
func (p *Files[T]) NeedLeaderElection() bool { return false }
