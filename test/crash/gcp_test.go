package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// TestMatrixOnGCP is TestMatrix with the provider gcp in front of an emulator of Compute Engine.
func TestMatrixOnGCP(t *testing.T) {
	tier.Standard(t)
	points, whole := matrix(t, onGCP(newGCPServer(t)))
	for _, name := range []string{"create", "delete", "delete disk", "make rule", "change rule", "remove rule"} {
		if whole && points[name] == 0 {
			t.Errorf("no death around %q", name)
		}
	}
}

// TestAnythingOnGCP is TestAnything with the provider gcp.
func TestAnythingOnGCP(t *testing.T) {
	tier.Full(t, "it takes many seconds of CPU")
	t.Parallel()
	x := newGCPServer(t)
	rapid.Check(t, func(t *rapid.T) {
		runRandomActions(t, onGCP(x), rapid.SampledFrom([]visibility{
			{name: "at once"}, {name: "after 20 s", delay: 20 * time.Second}, {name: "at once, lists lag", lag: 40 * time.Second},
			{name: "after 20 s, nothing is remembered", delay: 20 * time.Second, forget: true}, {name: "with a firewall rule", rule: true},
		}).Draw(t, "visibility"))
	})
}

// TestSameSeedSameRunOnGCP checks that two runs with one seed send the same requests to the
// emulator, although they use real sockets. Otherwise no failure could be replayed.
func TestSameSeedSameRunOnGCP(t *testing.T) {
	tier.Full(t, "it takes many seconds of CPU")
	t.Parallel()
	on := onGCP(newGCPServer(t))

	for _, vis := range on.visible {
		var traces [2]string
		for i := range traces {
			w := newWorld(on, vis, 3)
			w.killAt, w.when = 4, unanswered
			err := w.runFlow(flowNamed("zone edit during delete"))
			traces[i] = fmt.Sprint(err, w.effects, strings.Join(w.backend.history(), "\n"))
			w.close()
		}
		if traces[0] != traces[1] {
			t.Errorf("%s: two runs differ:\n%s\n%s", vis.name, traces[0], traces[1])
		}
	}
}
