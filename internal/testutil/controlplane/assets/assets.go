// Package assets finds, downloads or builds the binaries of a control plane (etcd and
// kube-apiserver) and, for tests on a real cluster, those of a node.
package assets

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
)

// EnvDir names the variable that, when set, points at ready binaries of the control plane; nothing
// is downloaded or built then.
const EnvDir = "KUBEBUILDER_ASSETS"

// Ensure returns a directory that holds etcd and kube-apiserver for data that is thrown away. It is
// EnsurePinned, except that it installs conda-forge's programs before it compiles any. Those are
// older, so they must never open a data directory that a user keeps.
func Ensure(ctx context.Context, progress io.Writer) (string, error) {
	return ensure(ctx, progress, func(m buildModule) []source {
		return []source{m.downloaded(), condaForge(), m.compiled()}
	})
}

// EnsurePinned returns a directory that holds etcd and kube-apiserver in the versions of
// hack/controlplane/build, where epx up finds them. It takes the first of these: the directory that
// KUBEBUILDER_ASSETS names, this user's cache, a download, and a build, which takes five to fifteen
// minutes on two cores. If several processes call it at once, one does the work and the others wait.
func EnsurePinned(ctx context.Context, progress io.Writer) (string, error) {
	return ensure(ctx, progress, func(m buildModule) []source {
		return []source{m.downloaded(), m.compiled()}
	})
}

// EnsureOlder returns a directory that holds conda-forge's etcd and kube-apiserver. The pinned etcd
// cannot open the data of that one.
func EnsureOlder(ctx context.Context, progress io.Writer) (string, error) {
	return firstAvailable(ctx, []source{condaForge()}, progress)
}

func ensure(ctx context.Context, progress io.Writer, sources func(buildModule) []source) (string, error) {
	if dir := os.Getenv(EnvDir); dir != "" {
		if missing := missingIn(dir, controlPlane); missing != "" {
			return "", fmt.Errorf("%s=%q: no executable %s there", EnvDir, dir, missing)
		}
		return dir, nil
	}

	m, err := findBuildModule(ctx)
	if err != nil {
		return "", err
	}
	return firstAvailable(ctx, sources(m), progress)
}

// EnsureNode returns a folder that holds kubelet, kube-controller-manager, kube-scheduler and
// kube-proxy, of the version of EnsurePinned's kube-apiserver. They come from this user's cache or
// from Go modules alone: setup-envtest has none of them. On two cores and after EnsurePinned has
// built, they take five to ten minutes, once. Otherwise as Ensure.
func EnsureNode(ctx context.Context, progress io.Writer) (string, error) {
	m, err := findBuildModule(ctx)
	if err != nil {
		return "", err
	}
	folder := fmt.Sprintf("node-%s-%s-%s", m.kubernetes, runtime.GOOS, runtime.GOARCH)
	return prepare(ctx, folder, node, progress, func(dir string) error {
		return m.run(ctx, node, dir, progress)
	})
}

// EnsureControllerManager returns a directory that holds kube-controller-manager: that of Ensure if
// it has that program, or else one in this user's cache. The first build takes a few minutes.
// Otherwise as Ensure.
func EnsureControllerManager(ctx context.Context, progress io.Writer) (string, error) {
	dir, err := Ensure(ctx, progress)
	if err != nil {
		return "", err
	}
	if missingIn(dir, controllerManager) == "" {
		return dir, nil
	}

	m, err := findBuildModule(ctx)
	if err != nil {
		return "", err
	}

	folder := fmt.Sprintf("controller-manager-%s-%s-%s", m.kubernetes, runtime.GOOS, runtime.GOARCH)
	return prepare(ctx, folder, controllerManager, progress, func(dir string) error {
		return m.run(ctx, controllerManager, dir, progress)
	})
}

// EnsureKubectl returns a folder that holds kubectl, of the version of EnsurePinned's
// kube-apiserver: what distributions package can be too old to talk to it. It comes from this
// user's cache or from Go modules alone, which takes about a minute, once. Otherwise as Ensure.
func EnsureKubectl(ctx context.Context, progress io.Writer) (string, error) {
	m, err := findBuildModule(ctx)
	if err != nil {
		return "", err
	}
	folder := fmt.Sprintf("kubectl-%s-%s-%s", m.kubernetes, runtime.GOOS, runtime.GOARCH)
	return prepare(ctx, folder, kubectl, progress, func(dir string) error {
		return m.run(ctx, kubectl, dir, progress)
	})
}

// Build compiles etcd and kube-apiserver for Linux on arch into dir, which must be an absolute path. A
// release uses it instead of Ensure, so that what it ships is reproducible and never a download.
func Build(ctx context.Context, arch, dir string, progress io.Writer) error {
	m, err := findBuildModule(ctx)
	if err != nil {
		return err
	}
	m.arch = arch
	return m.run(ctx, controlPlane, dir, progress)
}
