// Package controlplane runs a real etcd and kube-apiserver for tests.
package controlplane

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

// New returns an environment that is not started yet, with this repository's CRDs.
func New(ctx context.Context) (*envtest.Environment, error) {
	dir, err := assets.Ensure(ctx, os.Stderr)
	if err != nil {
		return nil, err
	}

	root, err := assets.Repository(ctx)
	if err != nil {
		return nil, err
	}

	// The data is thrown away, so etcd need not wait for the disk. envtest sets this flag only if
	// etcd's help lists it, and that of etcd 3.4 does not.
	etcd := &envtest.Etcd{}
	etcd.Configure().Set("unsafe-no-fsync", "true")

	return &envtest.Environment{
		ControlPlane:          envtest.ControlPlane{Etcd: etcd},
		BinaryAssetsDirectory: dir,
		CRDDirectoryPaths:     []string{filepath.Join(root, "config", "crd")},
		ErrorIfCRDPathMissing: true,
		// The defaults of 20 s and 10 s are too short on two cores that others use, too.
		ControlPlaneStartTimeout: 2 * time.Minute,
		ControlPlaneStopTimeout:  time.Minute,
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: time.Minute},
	}, nil
}

// Start starts env for a test binary. Call stop even after an error. If the binary is interrupted, Start
// stops env and exits: the servers run in process groups of their own, so Ctrl-C does not reach them.
func Start(env *envtest.Environment) (config *rest.Config, stop func() error, err error) {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	config, err = env.Start()
	stop = sync.OnceValue(func() error {
		defer close(interrupted)
		defer signal.Stop(interrupted)
		return env.Stop()
	})
	go func() {
		if _, ok := <-interrupted; ok {
			_ = stop() // the run has failed anyway
			os.Exit(1)
		}
	}()
	return config, stop, err
}
