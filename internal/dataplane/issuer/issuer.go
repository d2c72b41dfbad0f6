// Package issuer makes the certificates that a gateway shows to clients whose HTTPS it inspects. It
// signs them with a key of its own, which the operator certifies as a short-lived intermediate, so
// no private key is sent over the network.
package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// These are the errors that Await and Certificate return when no certificate can be issued. Their
// text may be shown to a client.
var (
	ErrNoAuthority = errors.New("inspect needs a CA, and the operator has none: " +
		"set its --inspect-ca-cert-file and --inspect-ca-key-file, or inspection.enabled in the Helm chart")
	ErrNoIntermediate = errors.New("the gateway has no certificate for inspect yet: " +
		"check that it reaches the operator over HTTPS, or set the operator's --inspect-allow-http; the gateway's log has the cause")
	ErrName = errors.New("the site's name is neither an ASCII host name nor an IP address")
)

const (
	// firstRetry is the delay after the first failed request to the operator to sign an
	// intermediate. It doubles with each failure.
	firstRetry = time.Second
	// longestRetry bounds the delay after a failed request to the operator to sign an intermediate.
	longestRetry = 30 * time.Second
	// recheck is the longest time between two checks of the intermediate. Timers stop while a
	// machine is suspended, but certificates go on expiring.
	recheck     = time.Minute
	signTimeout = 10 * time.Second
	// cachedLeaves is how many leaf certificates are cached. They take about 4 MiB.
	cachedLeaves = 4096
)

// Options configure an Issuer. Only Sign is required.
type Options struct {
	// Clock defaults to the real clock.
	Clock clock.Clock
	Log   logr.Logger
	// Sign has the operator certify a public key in PKIX DER form. It returns the intermediate and
	// then the CA, in DER form. Its errors are logged, and never shown to a client.
	Sign func(ctx context.Context, publicKeyDER []byte) (chain [][]byte, err error)
}

// Issuer keeps an intermediate CA up to date, and signs leaf certificates with it. It is safe for
// concurrent use.
type Issuer struct {
	o         Options
	leafKey   func() (*ecdsa.PrivateKey, error)
	cacheSize int
	// wake makes Run check the clock before its timer ends.
	wake chan struct{}

	mu    sync.Mutex
	state state
}

// state is an Issuer's current CA and intermediate. It is replaced as a whole, so a copy can be
// read without the lock.
type state struct {
	authority string
	current   *intermediate
	// failed says that the last request to the operator to sign an intermediate with this CA has failed.
	failed bool
	// replaced is closed when the Issuer replaces this state with a newer one.
	replaced chan struct{}
}

// New returns an Issuer that does not know the operator's CA yet. It issues nothing until Run is called.
func New(o Options) *Issuer {
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	return &Issuer{
		o:         o,
		leafKey:   sync.OnceValues(newKey),
		cacheSize: cachedLeaves,
		wake:      make(chan struct{}, 1),
		state:     state{replaced: make(chan struct{})},
	}
}

func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// SetAuthority says which CA the operator signs with, or "" for none. It never blocks. The
// intermediate of an earlier CA stays in use until there is a new intermediate.
func (i *Issuer) SetAuthority(id string) {
	i.mu.Lock()
	defer i.mu.Unlock()

	if id == i.state.authority {
		return
	}

	next := state{authority: id}
	if id != "" {
		next.current = i.state.current
	}
	i.replaceLocked(next)
}

func (i *Issuer) replaceLocked(next state) {
	close(i.state.replaced)
	next.replaced = make(chan struct{})
	i.state = next
}

func (i *Issuer) load() state {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.state
}

// check returns the reason why no leaf certificate can be issued at the time now, or nil.
func (s state) check(now time.Time) error {
	switch {
	case s.authority == "":
		return ErrNoAuthority
	case s.current == nil || !s.current.validAt(now):
		return ErrNoIntermediate
	}
	return nil
}

// Await returns nil if certificates can be issued, and otherwise ErrNoAuthority or
// ErrNoIntermediate. It blocks only until the first signing call has an outcome or ctx ends.
func (i *Issuer) Await(ctx context.Context) error {
	for {
		s := i.load()
		err := s.check(i.o.Clock.Now())
		if !errors.Is(err, ErrNoIntermediate) || s.failed {
			return err
		}

		if s.current != nil { // it has expired in a jump of the clock, which timers do not notice
			select {
			case i.wake <- struct{}{}:
			default:
			}
		}

		select {
		case <-s.replaced:
		case <-ctx.Done():
			return err
		}
	}
}

// Certificate returns the certificate for a host name or an IP address, with the chain leaf,
// intermediate, CA. The caller must not change it. It never calls the operator, and fails with
// ErrName or the errors of Await.
func (i *Issuer) Certificate(name string) (*tls.Certificate, error) {
	s := i.load()
	if err := s.check(i.o.Clock.Now()); err != nil {
		return nil, err
	}
	return s.current.leaf(name)
}

// Run gets the intermediate CA certificate from the operator, and renews it until ctx ends.
func (i *Issuer) Run(ctx context.Context) {
	retry := firstRetry
	for ctx.Err() == nil {
		s, wait := i.load(), recheck
		if !s.failed {
			retry = firstRetry
		}

		if s.due(i.o.Clock.Now()) && !i.renew(ctx, s) {
			wait = retry
			retry = backoff.Doubling{First: firstRetry, Limit: longestRetry}.Next(retry)
		}
		i.pause(ctx, s.authority, wait)
	}
}

// pause waits for d. It returns early if ctx ends, if Await wakes it, or if the operator's CA is no
// longer the given authority.
func (i *Issuer) pause(ctx context.Context, authority string, d time.Duration) {
	s := i.load()
	if s.authority != authority {
		return
	}

	timer := i.o.Clock.NewTimer(d)
	defer timer.Stop()

	select {
	case <-ctx.Done():
	case <-timer.C():
	case <-i.wake:
	case <-s.replaced:
	}
}

func (s state) due(now time.Time) bool {
	return s.authority != "" &&
		(s.check(now) != nil || s.current.authority != s.authority || !now.Before(s.current.renewAt))
}

// renew asks the operator once to sign a new intermediate with the CA s.authority, and reports
// whether that has succeeded.
func (i *Issuer) renew(ctx context.Context, s state) bool {
	fresh, err := i.request(ctx, s.authority)
	if ctx.Err() != nil {
		return false
	}

	i.record(s.authority, fresh)
	switch {
	case err == nil:
		i.o.Log.Info("got a certificate for inspection", "expires", fresh.certificate.NotAfter)
	case !s.failed:
		i.o.Log.Error(err, "cannot get a certificate for inspection; retrying")
	}
	return err == nil
}

// record stores the outcome of a signing call, where fresh is nil if the call has failed.
func (i *Issuer) record(authority string, fresh *intermediate) {
	i.mu.Lock()
	defer i.mu.Unlock()

	next := i.state
	if next.authority != authority {
		return
	}

	next.failed = fresh == nil
	if fresh != nil {
		next.current = fresh
	}
	i.replaceLocked(next)
}
