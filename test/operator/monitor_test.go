package operator

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// With two operators, only the leader checks providers. The standby begins to check them when it
// becomes the leader.
func TestTheLeaderAloneChecksProviders(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 96)
	var replicas [2]*operatorProcess
	checks := func(i int) bool {
		return strings.Contains(scrape(replicas[i].metrics), `proxy_operator_provider_check_timestamp_seconds{provider="`+x.named("cloud")+`"`)
	}

	for i := range replicas {
		replicas[i] = x.start("--leader-elect", shortElection, "--provider-check-interval=1s")
		if i == 0 {
			eventually.True(t, "the leader checks", func() bool { return checks(0) })
		}
	}

	eventually.True(t, "the other one is up", func() bool { return strings.Contains(scrape(replicas[1].metrics), "proxy_operator_leases_active") })
	before := x.emulator.Calls("disks.aggregatedList")
	eventually.True(t, "some more calls", func() bool { return x.emulator.Calls("disks.aggregatedList") > before+3 })
	if checks(1) {
		t.Error("the one that does not lead checks, too")
	}

	fatal(t, replicas[0].Process.Kill())
	eventually.True(t, "the other one checks", func() bool { return checks(1) })
	fatal(t, replicas[1].stop(t))
}
