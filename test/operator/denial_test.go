package operator

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// When the cloud denies a call, the provider's health shows that immediately, and not only after
// the next periodic check.
func TestADenialShowsAtOnce(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 95)
	p := x.start("--provider-check-interval=1h")
	x.add("first", x.vm("cloud"))
	eventually.True(t, "the first Proxy Ready", func() bool { return x.ready("first") })
	health := func() string { return x.health("cloud", v1alpha1.ConditionReady) }
	eventually.True(t, "the entry is healthy", func() bool { return strings.HasPrefix(health(), "True ") })

	for _, call := range []string{"instances.insert", "instances.get", "instances.aggregatedList", "disks.aggregatedList", "disks.get", "zones.get"} {
		x.emulator.Inject(gcpemulator.On(call), gcpemulator.Fault{Status: 401})
	}

	x.add("second", x.vm("cloud"))
	eventually.True(t, "the second Proxy waits", func() bool { return strings.HasPrefix(x.provisioned("second"), "False ProviderUnavailable") })
	eventually.True(t, "the entry is not healthy", func() bool { return strings.HasPrefix(health(), "False Unauthorized") })
	if !x.ready("first") {
		t.Error("the first Proxy was given up")
	}

	fatal(t, p.stop(t))
}
