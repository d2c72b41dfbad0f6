package gcp_test

import (
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// TestCheckConforms runs the conformance suite for provider.Checker. It is not parallel, because
// the suite counts goroutines.
func TestCheckConforms(t *testing.T) {
	tier.Standard(t)
	providertest.RunChecker(providertest.Skipping(t), func(t providertest.T) *providertest.CheckerEnv {
		w := newWorld(t, gcpemulator.Options{})
		w.extra = "regions: [us-central1, europe-west9]\n"
		suffer := func(f gcpemulator.Fault) func() func() {
			return func() func() { return w.emulator.Inject(gcpemulator.Match{}, f) }
		}
		return &providertest.CheckerEnv{
			Env: w.conformance(), Targets: []string{"project-a"},
			IDs: map[string]string{
				"project-a": "projects/project-a/zones/us-central1-a/instances/" + provider.NameFromUID("x"),
			},
			States: []providertest.CheckState{
				{Name: "401", Reason: provider.CheckUnauthorized, Bring: suffer(gcpemulator.Fault{
					Status: 401, Message: "Request had invalid authentication credentials.",
				})},
				{Name: "403", Reason: provider.CheckForbidden, Bring: suffer(gcpemulator.Fault{
					Status:  403,
					Message: "Required 'compute.instances.list' permission for 'projects/project-a'",
				})},
				{
					Name: "too fast", Reason: provider.CheckAPIError,
					Bring: suffer(gcpemulator.Fault{Status: 403, Reason: "rateLimitExceeded"}),
				},
				{Name: "500", Reason: provider.CheckAPIError, Bring: suffer(gcpemulator.Fault{Status: 500})},
				{
					Name: "a page", Reason: provider.CheckAPIError,
					Bring: suffer(gcpemulator.Fault{Status: 200, HTML: true}),
				},
				{Name: "a reset", Reason: provider.CheckUnreachable, Bring: suffer(gcpemulator.Fault{Reset: true})},
			},
			Say: func(text string) func() {
				return w.emulator.Inject(gcpemulator.Match{}, gcpemulator.Fault{Status: 400, Message: text})
			},
			Hang: func(string) func() {
				free := make(chan struct{})
				mend := w.emulator.Inject(gcpemulator.Match{}, gcpemulator.Fault{Hold: free})
				return sync.OnceFunc(func() { mend(); close(free) })
			},
		}
	})
}
