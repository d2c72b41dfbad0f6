package provider_test

import (
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestCheckSend_AllowsOnlyARequestOfAKnownAndShortAge(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	w := provider.Window{Clock: clocktesting.NewFakePassiveClock(now), CallTimeout: 30 * time.Second, Skew: 5 * time.Second}

	for age, allowed := range map[time.Duration]bool{
		-3 * time.Hour: false, -6 * time.Second: false, -5 * time.Second: true, 29 * time.Second: true, 30 * time.Second: false,
	} {
		if err := w.CheckSend("cloud", provider.Ref{RequestedAt: now.Add(-age)}); (err == nil) != allowed {
			t.Errorf("a request that is %s old gets the error %v", age, err)
		}
	}
}
