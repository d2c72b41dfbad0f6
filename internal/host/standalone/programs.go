package standalone

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
)

var (
	ownPrograms  = []string{"operator", "egress-gateway", "egress-proxy"}
	controlPlane = []string{"etcd", "kube-apiserver"}
)

// findOwnPrograms returns the absolute path of each of this project's programs by its name, and the
// directory of epx.
func findOwnPrograms() (paths map[string]string, beside string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, "", err
	}

	beside = filepath.Dir(self)
	paths = firstWith(ownPrograms, beside, searchPath)
	if paths == nil {
		return nil, "", fmt.Errorf("operator, egress-gateway and egress-proxy must be in %s or in PATH; "+
			"run make install in a clone, and add the directory that it prints to PATH", beside)
	}
	return paths, beside, nil
}

// findPrograms adds the control plane to findOwnPrograms, and downloads it if this host has none.
func findPrograms(ctx context.Context, notes io.Writer) (map[string]string, error) {
	paths, beside, err := findOwnPrograms()
	if err != nil {
		return nil, err
	}
	plane, err := findControlPlane(ctx, beside, notes)
	maps.Copy(paths, plane)
	return paths, err
}

func findControlPlane(ctx context.Context, beside string, notes io.Writer) (map[string]string, error) {
	if paths := firstWith(controlPlane, beside); paths != nil {
		return paths, nil
	}
	if assets := os.Getenv("KUBEBUILDER_ASSETS"); assets != "" {
		if paths := firstWith(controlPlane, assets); paths != nil {
			return paths, nil
		}
		return nil, fmt.Errorf("KUBEBUILDER_ASSETS: %s does not contain the programs etcd and kube-apiserver", assets)
	}
	if paths := firstWith(controlPlane, searchPath); paths != nil {
		return paths, nil
	}

	root, err := os.UserCacheDir()
	if err == nil {
		// make controlplane fills this cache too.
		root = filepath.Join(root, "egress-proxies-operator", "controlplane")
		platform := runtime.GOOS + "-" + runtime.GOARCH
		cached, _ := filepath.Glob(filepath.Join(root, "v*-"+platform))
		slices.Reverse(cached)
		if paths := firstWith(controlPlane, cached...); paths != nil {
			return paths, nil
		}

		dir := filepath.Join(root, downloadVersion+"-"+platform)
		if err = download(ctx, archiveFor(platform), dir, notes); err == nil {
			return firstWith(controlPlane, dir), nil
		}
	}

	return nil, fmt.Errorf("etcd and kube-apiserver were not found and could not be downloaded: %w\n"+
		"Build them with make controlplane in a clone, or put both programs into PATH or into the directory that KUBEBUILDER_ASSETS names", err)
}

// searchPath stands for the directories of PATH in firstWith.
const searchPath = ""

// firstWith returns the paths of the programs in the first place that has them all, or nil.
func firstWith(names []string, places ...string) map[string]string {
	for _, place := range places {
		paths := map[string]string{}
		for _, name := range names {
			file := name
			if place != searchPath {
				file, _ = filepath.Abs(filepath.Join(place, name))
			}
			if path, err := exec.LookPath(file); err == nil {
				paths[name] = path
			}
		}

		if len(paths) == len(names) {
			return paths
		}
	}
	return nil
}
