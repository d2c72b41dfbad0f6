//go:build !e2e

package kubernetes_test

import (
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

// cluster is a real API server. Nodes and controllers are missing; see kubelet.
func cluster(t controlplane.T) *rest.Config { return controlplane.Config(t) }

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	controlplane.Main(m)
}
