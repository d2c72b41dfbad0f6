package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	condaKubernetes = "1.34.3"
	condaEtcd       = "3.4.16"
	condaTimeout    = 15 * time.Minute
)

// condaForge has older programs than the pinned ones, so its directory has a name that epx up does
// not look for.
func condaForge() source {
	folder := fmt.Sprintf("conda-forge-v%s-etcdv%s-%s", condaKubernetes, condaEtcd, platform)
	return source{name: "an installation from conda-forge", folder: folder, get: installFromCondaForge}
}

// installFromCondaForge also installs kube-controller-manager, which must not be newer than the API
// server.
func installFromCondaForge(ctx context.Context, dir string, _ io.Writer) error {
	installer, err := findCondaInstaller()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, condaTimeout)
	defer cancel()

	prefix := filepath.Join(dir, "environment")
	// An installer refuses a directory that an interrupted run has left.
	if err := os.RemoveAll(prefix); err != nil {
		return err
	}

	out, err := exec.CommandContext(ctx, installer, "create", "--yes", "--quiet", "--copy", "--prefix", prefix,
		"--override-channels", "--channel", "conda-forge", "kubernetes-server="+
			condaKubernetes, "etcd="+condaEtcd).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", installer, err, strings.TrimSpace(string(out)))
	}

	// The programs need none of the environment's libraries.
	for _, b := range slices.Concat(controlPlane, controllerManager) {
		if err := os.Rename(filepath.Join(prefix, "bin", b.name), filepath.Join(dir, b.name)); err != nil {
			return err
		}
	}
	return os.RemoveAll(prefix)
}

func findCondaInstaller() (string, error) {
	for _, name := range []string{"micromamba", "mamba", "conda"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("micromamba, mamba and conda are not in PATH")
}
