// Package controlplane runs a real etcd and kube-apiserver for tests.
package controlplane

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/egress-proxies/egress-proxies-operator/hack/controlplane/assets"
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
	return &envtest.Environment{
		BinaryAssetsDirectory: dir,
		CRDDirectoryPaths:     []string{filepath.Join(root, "config", "crd")},
		ErrorIfCRDPathMissing: true,
		// The defaults of 20 s and 10 s are too short on two cores that others use, too.
		ControlPlaneStartTimeout: 2 * time.Minute,
		ControlPlaneStopTimeout:  time.Minute,
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: time.Minute},
	}, nil
}
