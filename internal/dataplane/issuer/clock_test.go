package issuer

import (
	"context"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// wrongClock can jump, and its timers do not notice, as on a real host.
type wrongClock struct {
	clock.RealClock
	offset atomic.Int64
}

func (c *wrongClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func TestCertificate_IsValidAsSoonAsTheClockIsCorrected(t *testing.T) {
	const day = 24 * time.Hour
	for _, offset := range []time.Duration{2 * time.Hour, 3 * day, 4000 * day, -2 * time.Hour, -3 * day, -4000 * day} {
		t.Run(offset.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pass(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
				host := &wrongClock{}
				host.offset.Store(int64(offset))
				cert, key, _ := authority.Generate(host.Now())
				ca := must(authority.Parse(cert, key))
				r := &rig{Issuer: New(Options{
					Clock: host,
					Sign:  func(_ context.Context, key []byte) ([][]byte, error) { return ca.Sign(key, host.Now()) },
				})}
				go r.Run(t.Context())
				r.use(t, ca)
				must(r.Certificate("shop.example"))
				synctest.Wait()

				host.offset.Store(0)
				beforeRecheck, cancel := context.WithTimeout(t.Context(), recheck/2)
				defer cancel()
				if err := r.Await(beforeRecheck); err != nil {
					t.Fatal(err)
				}
				r.verify(t, ca, "shop.example")
			})
		})
	}
}

func TestRun_RejectsAnIntermediateUntilTheOperatorsClockIsCorrected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, operator := newAuthority(), &wrongClock{}
		operator.offset.Store(int64(72 * time.Hour))
		i := New(Options{
			Sign: func(_ context.Context, key []byte) ([][]byte, error) { return ca.Sign(key, operator.Now()) },
		})
		go i.Run(t.Context())
		i.SetAuthority(ca.ID())
		if err := i.Await(t.Context()); !errors.Is(err, ErrNoIntermediate) {
			t.Errorf("with an intermediate that no client accepts: %v", err)
		}

		operator.offset.Store(0)
		pass(longestRetry)
		if leaf := must(x509.ParseCertificate(must(i.Certificate("shop.example")).Certificate[0])); leaf.NotBefore.After(time.Now()) {
			t.Errorf("the certificate is valid only from %s", leaf.NotBefore)
		}
	})
}
