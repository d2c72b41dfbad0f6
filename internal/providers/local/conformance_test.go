//go:build linux

package local_test

import (
	"os"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestConforms(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	skipped := []string{
		// Create returns only when the process listens, so there is no booting state in which to
		// hold an instance.
		"create-returns-once-accepted", "delete-works-before-running",
		// Create checks for an existing instance and creates its own under one lock, so no other
		// caller can get in between.
		"create-judges-who-was-faster",
		// Create is synchronous: a creation cannot fail after the call has returned.
		"late-failure-frees-the-next-attempt", "late-failure-is-classified", "late-failure-tells-what-is-left",
		// The local provider does not implement Watch.
		"watch-tells-what-is-there", "watch-tells-what-comes", "watch-tells-what-ends", "watch-tells-what-is-gone",
		"watch-tells-only-of-own", "watch-ends-with-its-context",
		// The host has no rate limit.
		"throttling-is-transient",
	}

	if os.Geteuid() == 0 {
		// Root is never denied access. TestADeniedFolder covers this case as another user.
		skipped = append(skipped, "refused-operator-is-denied")
	}
	providertest.Run(providertest.Skipping(t, skipped...), conformanceEnv)
}
