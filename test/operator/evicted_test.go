package operator

import (
	"fmt"
	"testing"

	policyv1 "k8s.io/api/policy/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// No successor starts in this test, so one that held a replacement slot would keep it.
func TestPodsThatAreEvictedTogetherAreRecreatedTogether(t *testing.T) {
	t.Parallel()
	const size = 6
	n := newWorld(t).newNodes(162)
	n.start()
	for i := range size {
		n.add(fmt.Sprint("exit-", i), n.inPod())
	}
	n.allReady()

	n.scheduleOn("")
	for _, pod := range n.pods() {
		fatal(t, n.c.SubResource("eviction").Create(t.Context(), &pod, &policyv1.Eviction{}))
	}

	afterALoss.Succeeds(t, "a successor of each Pod", func() error {
		successors := 0
		for _, pod := range n.pods() {
			if pod.Labels[provider.LabelAttempt] != "1" {
				successors++
			}
		}
		if successors < size {
			return fmt.Errorf("%d of %d have one", successors, size)
		}
		return nil
	})
}
