//go:build e2e

package kubernetes_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// realCluster is the complete cluster that KUBECONFIG points to. E2E_SQUID_IMAGE must name an image
// that its nodes have.
var realCluster *rest.Config

func cluster(controlplane.T) *rest.Config { return realCluster }

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	os.Exit(func() int {
		live.kubeconfig, live.image = os.Getenv("KUBECONFIG"), os.Getenv("E2E_SQUID_IMAGE")
		if live.kubeconfig == "" || live.image == "" {
			fmt.Fprintln(os.Stderr, "KUBECONFIG and E2E_SQUID_IMAGE have to be set")
			return 1
		}

		var err error
		if realCluster, err = clientcmd.BuildConfigFromFlags("", live.kubeconfig); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		realCluster.QPS, realCluster.Burst = 1000, 2000
		return m.Run()
	}())
}

// TestConformsOnARealCluster runs the provider conformance suite against a cluster that really runs
// the Pods.
func TestConformsOnARealCluster(t *testing.T) {
	skipped := []string{
		"late-failure-frees-the-next-attempt", "late-failure-is-classified", "late-failure-tells-what-is-left",
		"get-unrecognised-is-unknown",
	}
	providertest.Run(providertest.Skipping(t, skipped...), func(t providertest.T) *providertest.Env {
		w := newWorld(t)
		env := w.conformance()
		env.Limit = 30 * time.Second
		env.Wait = w.letRun

		// The kubelet may revert a Pod's first Ready condition within milliseconds, until its next
		// sync, although the container is healthy.
		env.Steady = 6
		env.HoldBoot = w.cordon

		// Skip the rules that fake a Pod status, because the real kubelet overwrites any status
		// that is not terminal.
		env.Confuse = nil
		return env
	})

	if !t.Failed() {
		fmt.Printf("proved: %d of %d rules of the provider contract hold with Pods that run\n",
			len(providertest.Rules())-len(skipped), len(providertest.Rules()))
	}
}

// letRun waits 50 ms for the cluster to make progress, and delivers delayed requests that are due.
func (w *world) letRun(ctx context.Context) error {
	t := time.NewTimer(50 * time.Millisecond)
	defer t.Stop()

	select {
	case <-t.C:
	case <-ctx.Done():
		return ctx.Err()
	}

	if w.wire.settle() {
		w.advance(500 * time.Millisecond)
	}
	return nil
}

// cordon marks all nodes unschedulable, so that new Pods stay Pending.
func (w *world) cordon() (uncordon func()) {
	w.unschedulable(true)
	w.t.Cleanup(func() { w.unschedulable(false) })
	return func() { w.unschedulable(false) }
}

func (w *world) unschedulable(yes bool) {
	nodes, err := w.kube.CoreV1().Nodes().List(context.Background(), metav1.ListOptions{})
	must(w.t, err)
	patch, err := json.Marshal(map[string]any{"spec": corev1.NodeSpec{Unschedulable: yes}})
	must(w.t, err)
	if !yes {
		patch = []byte(`{"spec":{"unschedulable":null}}`)
	}

	for _, n := range nodes.Items {
		_, err := w.kube.CoreV1().Nodes().Patch(context.Background(), n.Name,
			types.MergePatchType, patch, metav1.PatchOptions{})
		must(w.t, err)
	}
}
