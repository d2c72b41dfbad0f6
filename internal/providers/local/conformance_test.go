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
		// An instance exists when it listens: there is no booting one to be held.
		"create-returns-once-accepted", "delete-works-before-running",
		// The look and the act are one critical section under the folder's lock: nobody can come in between.
		"create-judges-who-was-faster",
		// A creation fails inside its call or not at all.
		"late-failure-frees-the-next-attempt", "late-failure-is-classified", "late-failure-tells-what-is-left",
		// A host tells nothing by itself; it is asked.
		"watch-tells-what-is-there", "watch-tells-what-comes", "watch-tells-what-ends", "watch-tells-what-is-gone",
		"watch-tells-only-of-own", "watch-ends-with-its-context",
		// A host does not throttle.
		"throttling-is-transient",
	}
	if os.Geteuid() == 0 {
		// Nothing refuses root; TestADeniedFolder tries as somebody else.
		skipped = append(skipped, "refused-operator-is-denied")
	}
	providertest.Run(providertest.Skipping(t, skipped...), conformanceEnv)
}
