package operator

import (
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator/leaderlabel"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func (w *world) createPod(name, label string) {
	w.Helper()
	pod := &corev1.Pod{
		Namespace: w.ns, Name: name, Labels: map[string]string{"app": "operator"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}},
	}
	if label != "" {
		pod.Labels[leaderlabel.Label] = label
	}
	fatal(w.T, w.c.Create(w.Context(), pod))
}

// labelled returns the names of the Pods that have the leader label with this ID. A Service would
// select them.
func (w *world) labelled(id string) (names []string) {
	w.Helper()
	var list corev1.PodList
	fatal(w.T, w.c.List(w.Context(), &list, client.InNamespace(w.ns), client.MatchingLabels{leaderlabel.Label: id}))
	for _, pod := range list.Items {
		if pod.Labels["app"] != "operator" {
			w.Errorf("%s lost its other labels: %v", pod.Name, pod.Labels)
		}
		names = append(names, pod.Name)
	}
	return names
}

func (w *world) only(id, name string) bool {
	names := w.labelled(id)
	return len(names) == 1 && names[0] == name
}

// TestTheServiceFindsTheLeader checks the label of the leader's Pod during a handover and a clean
// stop. The election Lease is in a different namespace from the Pods.
func TestTheServiceFindsTheLeader(t *testing.T) {
	t.Parallel()
	own, elections := newWorld(t), newWorld(t)
	own.createPod("first", "")
	own.createPod("second", "")
	own.createPod("stale", "mine")                 // a former leader that died or was paused
	own.createPod("neighbour", "someone-elses")    // another installation
	elections.createPod("first", "")               // the same name in another namespace
	elections.createPod("stale-elsewhere", "mine") // outside this operator's Pod namespace
	start := func(pod string) *operatorProcess {
		return own.start("--leader-elect", shortElection, "--leader-election-id=mine", "--leader-election-namespace", elections.ns, "--pod-name", pod, "--pod-namespace", own.ns)
	}

	first := start("first")
	eventually.True(t, "the first alone labelled", func() bool { return own.only("mine", "first") })

	second := start("second")
	second.eventually(t, "/v1/proxies", http.StatusServiceUnavailable)
	if !own.only("mine", "first") || first.status("/v1/proxies") != http.StatusOK {
		t.Errorf("with a standby labelled are %v", own.labelled("mine"))
	}

	fatal(t, first.stop(t))
	eventually.True(t, "the second alone labelled", func() bool { return own.only("mine", "second") })
	second.eventually(t, "/v1/proxies", http.StatusOK)

	fatal(t, second.stop(t))
	if got := own.labelled("mine"); len(got) > 0 {
		t.Errorf("labelled after a clean stop with nobody to follow: %v", got)
	}

	if !own.only("someone-elses", "neighbour") {
		t.Errorf("labelled for the other installation are %v", own.labelled("someone-elses"))
	}
	if !elections.only("mine", "stale-elsewhere") {
		t.Errorf("labelled in the namespace of the election are %v", elections.labelled("mine"))
	}
}
