package proxytls_test

import (
	"crypto/tls"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
)

func TestNewSecret_StaysValidWhenTheClockIsCorrected(t *testing.T) {
	right := time.Now()
	for _, years := range []int{1, -20} {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(time.Until(right.AddDate(years, 0, 0))) // sets the clock of this bubble
			secret, err := proxytls.NewSecret("pool-tls")
			if err != nil {
				t.Fatal(err)
			}

			pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
			if err != nil {
				t.Fatal(err)
			}
			for _, now := range []time.Time{time.Now(), right} {
				if c := pair.Leaf; now.Before(c.NotBefore) || now.After(c.NotAfter) {
					t.Errorf("it is valid from %s to %s, and so not at %s", c.NotBefore, c.NotAfter, now)
				}
			}
		})
	}
}
