package crash

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// The clock of the restarted operator differs from that of the killed one. The backend keeps its own.
func TestMatrixWithAClockThatJumps(t *testing.T) {
	tier.Standard(t)
	for name, jump := range map[string]time.Duration{"forward": 3 * time.Hour, "back": -3 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			on := backendsForJumps(t)
			for i := range on {
				for v := range on[i].visible {
					on[i].visible[v].clockJump = jump
				}
			}
			matrix(t, on...)
		})
	}
}

// backendsForJumps returns the in-memory backends, or only the first in a sampled run. A whole
// run adds each real provider with only its first visibility, because the providers share the code
// that measures the window.
func backendsForJumps(t *testing.T) (on []backendKind) {
	for _, kind := range providertest.Kinds() {
		on = append(on, onMemory(kind))
	}
	if sampled() {
		return on[:1]
	}

	providers := []backendKind{onGCP(newGCPServer(t)), onKVM()}
	for _, kind := range fakecloud.Kinds() {
		providers = append(providers, onCloud(t, kind))
	}
	for _, g := range providers {
		g.visible = g.visible[:1]
		on = append(on, g)
	}
	return on
}
