package controlplane

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// T is the part of testing.TB that asking for a control plane needs.
type T interface {
	tier.T
	Fatalf(format string, args ...any)
}

// shared is the control plane of this test binary. Packages do not share one, because their tests
// list and change objects across the cluster.
var shared struct {
	once   sync.Once
	env    *envtest.Environment
	config *rest.Config
	stop   func() error
	err    error
}

// Config returns an administrator's access to the package's control plane, which starts on first
// use. In make test-quick it skips the test. The package's TestMain must call Main or run a Suite.
func Config(t T) *rest.Config {
	t.Helper()
	tier.Standard(t)
	shared.once.Do(func() {
		if shared.env, shared.err = New(context.Background()); shared.err == nil {
			shared.config, shared.stop, shared.err = Start(shared.env)
		}
	})

	if shared.err != nil {
		t.Fatalf("starting the control plane: %v", shared.err)
	}

	config := rest.CopyConfig(shared.config)
	config.QPS, config.Burst = 1000, 2000 // the defaults would throttle a test that writes a thousand objects
	return config
}

// Kubeconfig is Config as the path of a kubeconfig file.
func Kubeconfig(t testing.TB) string {
	t.Helper()
	Config(t)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, shared.env.KubeConfig, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Suite runs the tests of a package and then stops the control plane, if a test has started it. It
// fits goleak.VerifyTestMain.
type Suite struct{ M *testing.M }

// Run returns the exit code.
func (s Suite) Run() int {
	code := s.M.Run()
	if shared.stop != nil {
		if err := shared.stop(); err != nil {
			fmt.Fprintln(os.Stderr, "stopping the control plane:", err)
			return 1
		}
	}
	return code
}

// Main runs a Suite and exits.
func Main(m *testing.M) { os.Exit(Suite{m}.Run()) }
