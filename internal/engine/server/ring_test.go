package server

import (
	"crypto/sha256"
	"sync"
)

// ring has one token, testToken, whose principal changes.
type ring struct {
	mu   sync.Mutex
	name string // empty for a token that is gone
	ns   string
}

func newRing(name, ns string) *ring { return &ring{name: name, ns: ns} }

func (r *ring) use(o *Options) { o.Tokens = r }

func (r *ring) set(name, ns string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.name, r.ns = name, ns
}

func (r *ring) Principal(hash [sha256.Size]byte) (Principal, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Principal{Name: r.name, Namespaces: []string{r.ns}}, r.name != "" && hash == sha256.Sum256([]byte(testToken))
}

func (r *ring) All() map[[sha256.Size]byte]Principal {
	hash := sha256.Sum256([]byte(testToken))
	if p, ok := r.Principal(hash); ok {
		return map[[sha256.Size]byte]Principal{hash: p}
	}
	return nil
}

func (*ring) Changed() <-chan struct{} { return nil }
