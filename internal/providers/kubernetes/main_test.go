//go:build !e2e

package kubernetes_test

import (
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// cluster returns the configuration of a real API server without nodes or controllers.
// world.kubelet simulates the kubelet.
func cluster(t controlplane.T) *rest.Config { return controlplane.Config(t) }

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	controlplane.Main(m)
}
