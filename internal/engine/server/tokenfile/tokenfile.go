// Package tokenfile loads the principals of the discovery API from a file, and reloads them when it
// changes.
package tokenfile

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

// settle is how long the file's content must stay the same before it is used. In a partly written
// file, an entry that is cut off before its namespaces would give access to everything.
const settle = time.Second

type byHash map[[sha256.Size]byte]server.Principal

func parse(data []byte, defaultToken [sha256.Size]byte) (byHash, error) {
	entries, err := tokenlist.Parse(data, defaultToken)
	set := byHash{}
	for _, e := range entries {
		set[sha256.Sum256([]byte(e.Token))] = server.Principal(e.Principal)
	}
	return set, err
}

// Tokens are the principals of a file. It is safe for concurrent use.
type Tokens struct {
	watcher      filewatch.Watcher
	log          logr.Logger
	defaultToken [sha256.Size]byte
	now          atomic.Pointer[byHash]
	refused      atomic.Bool
	// next is a channel that is closed and replaced after each change of the principals in the
	// field now.
	next atomic.Pointer[chan struct{}]
}

// Load reads the file, which must be valid. defaultToken is DISCOVERY_TOKEN, or empty. An entry
// with that token is an error, both now and in later reloads.
func Load(path, defaultToken string, c clock.WithTicker, log logr.Logger) (*Tokens, error) {
	data, err := filewatch.Read(path, tokenlist.MaxBytes)
	if err != nil {
		return nil, err
	}

	t := &Tokens{log: log, defaultToken: sha256.Sum256([]byte(defaultToken))}
	set, err := parse(data, t.defaultToken)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	t.now.Store(&set)
	t.next.Store(new(make(chan struct{})))
	t.watcher = filewatch.Watcher{
		Path:    path,
		Limit:   tokenlist.MaxBytes,
		Clock:   c,
		Settle:  settle,
		Known:   data,
		Changed: t.reload,
	}
	return t, nil
}

// Principal implements server.Tokens.
func (t *Tokens) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	p, ok := (*t.now.Load())[hash]
	return p, ok
}

// All implements server.Tokens.
func (t *Tokens) All() map[[sha256.Size]byte]server.Principal { return *t.now.Load() }

// Changed implements server.Tokens.
func (t *Tokens) Changed() <-chan struct{} { return *t.next.Load() }

// Accepted reports whether the latest content of the file could be used. It does not block.
func (t *Tokens) Accepted() bool { return !t.refused.Load() }

// Start reloads the file on each change until ctx ends. Invalid content is logged, and the previous
// tokens stay in use.
func (t *Tokens) Start(ctx context.Context) error { return t.watcher.Run(ctx) }

// NeedLeaderElection returns false, so that standby replicas know the principals too.
func (t *Tokens) NeedLeaderElection() bool { return false }

func (t *Tokens) reload(data []byte, err error) {
	var set byHash
	if err == nil {
		set, err = parse(data, t.defaultToken)
	}
	t.refused.Store(err != nil)
	if err != nil {
		t.log.Error(err, "the token file cannot be used; the tokens before stay in force", "file", t.watcher.Path)
		return
	}

	t.now.Store(&set)
	close(*t.next.Swap(new(make(chan struct{}))))
	t.log.Info("the token file was read again", "file", t.watcher.Path, "principals", len(set))
}
