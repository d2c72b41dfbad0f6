package transport

import (
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"
	"k8s.io/utils/lru"
)

// These constants bound how many fallbacks to Go's handshake are remembered, and for how long. A
// fallback that is forgotten costs one more failed handshake.
const (
	maxFallbacks     = 4096
	fallbackLifetime = 10 * time.Minute
)

// fallbacks remembers where crypto/tls has finished a handshake that a copied hello could not.
// Nothing authenticates such a failure, and a site may treat one address differently, so a failure
// counts for other exits only after it has happened through two exits. It never counts for another
// principal, who may have other proxies or trust other certificates. It is safe for concurrent use.
type fallbacks struct {
	clock clock.PassiveClock
	known *lru.Cache
	// count is the number of connections that should have shown a site the client's ClientHello,
	// but did not.
	count atomic.Int64
}

// fallbackKey is a hash of a principal, a site and a client's handshake.
type fallbackKey [sha256.Size]byte

type exitKey struct{ proxyID, exit string }

type fallback struct {
	first     exitKey
	confirmed bool
	expires   time.Time
}

func newFallbacks(c clock.PassiveClock) *fallbacks {
	return &fallbacks{clock: c, known: lru.New(maxFallbacks)}
}

func (k *idleKey) forFallback() (fallbackKey, exitKey) {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %q %s", k.owner.Principal, k.address, k.serverName, k.mirror)),
		exitKey{k.proxyID, k.exit}
}

func (f *fallbacks) find(key fallbackKey) (fallback, bool) {
	entry, _ := f.known.Get(key)
	known, found := entry.(fallback)
	return known, found && f.clock.Now().Before(known.expires)
}

// needed reports whether the copied hello is known to fail on a connection.
func (f *fallbacks) needed(connection *idleKey) bool {
	key, exit := connection.forFallback()
	known, found := f.find(key)
	return found && (known.confirmed || known.first == exit)
}

// remember notes that crypto/tls has succeeded where the copied hello had failed. Of two calls at
// the same moment, one may be lost.
func (f *fallbacks) remember(connection *idleKey) {
	key, exit := connection.forFallback()
	known, found := f.find(key)
	confirmed := found && (known.confirmed || known.first != exit)
	f.known.Add(key, fallback{first: exit, confirmed: confirmed, expires: f.clock.Now().Add(fallbackLifetime)})
}

// MirrorFallbacks counts the connections to sites that were made with Go's handshake, because the
// client's could not be used.
func (t *Transport) MirrorFallbacks() int64 { return t.fallbacks.count.Load() }
